-- Examination.Speed: a transaction that writes one record into the log and nothing into any table. Its commit has to
-- reach the disk like that of a row. Needs no right and leaves nothing behind.
select pg_logical_emit_message(true, 'waggle doctor', repeat('x', 100))
