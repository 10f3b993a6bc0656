-- Makes the commit of its transaction wait until the synchronous standbys have everything that was visible before
-- (standby.go). PostgreSQL lets a commit wait only if the transaction has written to the WAL, so this writes an empty
-- logical message. Without such standbys it writes nothing. Locks nothing.
select pg_logical_emit_message(true, 'waggle', '')::text
-- An application's database, or a session behind a pooler after a rollback, may have asynchronous commits.
from set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)
where current_setting('synchronous_standby_names') <> ''
