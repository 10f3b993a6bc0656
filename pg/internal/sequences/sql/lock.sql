-- Advance, before advance.sql: one broker at a time. The key is that of the table waggle.gate in the catalog.
select pg_advisory_xact_lock('pg_class'::regclass::oid::int, 'waggle.gate'::regclass::oid::int)
