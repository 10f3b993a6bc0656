-- Pooler detection on a new connection, which still has its inherited settings. Locks nothing.
set local statement_timeout = 0;
set local jit = off;
select pg_catalog.pg_backend_pid()
