-- nameOf: the schema of this connection, which has replaced the literal. Locks nothing.
select 'waggle'::text
