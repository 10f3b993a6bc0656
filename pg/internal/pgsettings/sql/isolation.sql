-- First statement of a transaction, before any snapshot. Unlike SET TRANSACTION, it logs no warning outside BEGIN. Locks nothing.
set transaction_isolation = 'read committed'
