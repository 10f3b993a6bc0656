-- ConnectionCensus: the connection limits, and the brokers with a heartbeat in the last $1 seconds. Takes no row lock. Brokers that
-- started in the last $2 seconds are joining. A restarted broker counts once.
with limits (allowed, used) as (
  select current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
           - coalesce(current_setting('reserved_connections', true), '0')::int,
         (select count(*) from pg_stat_get_activity(null) a where a.datid is not null and a.usesysid is not null)
  union all
  select d.datconnlimit, pg_stat_get_db_numbackends(d.oid)
  from pg_database d where d.datname = current_database() and d.datconnlimit >= 0 and current_setting('is_superuser') = 'off'
  union all
  select r.rolconnlimit, (select count(*) from pg_stat_get_activity(null) a where a.usesysid = r.oid)
  from pg_roles r where r.rolname = session_user and r.rolconnlimit >= 0 and not r.rolsuper
), live as (
  select distinct on (name, coalesce(nullif(http, ''), start_id::text))
         connections as fixed, started_at
  from waggle.broker b
  where left_at is null and seen_at > clock_timestamp() - make_interval(secs => $1::float8)
  order by name, coalesce(nullif(http, ''), start_id::text), started_at desc
)
select (select min(allowed) from limits), (select min(allowed - used) from limits),
  count(*) filter (where fixed is null), coalesce(sum(fixed), 0), coalesce(max(fixed), 0),
  count(*) filter (where started_at between clock_timestamp() - make_interval(secs => $2::float8) and clock_timestamp())
from live
