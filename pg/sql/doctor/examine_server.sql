-- Examination.Server: what the server is set to, as this role's sessions get it, and how much of it is in use. Locks
-- nothing and waits for nobody, so that the clock is right.
select clock_timestamp(),
  current_setting('server_version'),
  array(select name from pg_settings
        where name in ('fsync', 'full_page_writes', 'synchronous_commit', 'autovacuum', 'track_counts') and reset_val = 'off'
        order by name),
  current_setting('max_connections')::int,
  current_setting('superuser_reserved_connections')::int + coalesce(current_setting('reserved_connections', true), '0')::int,
  (select sum(numbackends)::int from pg_stat_database),
  pg_size_bytes(current_setting('shared_buffers'))
