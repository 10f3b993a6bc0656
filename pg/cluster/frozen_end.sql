-- EndFrozen: ends the transactions of the broker with start id $1 that wait for that broker or for a lock, unless one of its
-- sessions has begun a statement after $2. A commit that waits for the disk or a standby goes on. Sessions that this role may
-- not terminate are left alone (examine_unstoppable.sql). Locks nothing.
with session as materialized (
  select b.name, b.start_id, a.pid, a.usesysid, a.query_start, a.xact_start, a.wait_event_type,
         a.application_name = left('waggle ' || b.name, 63) as pooled
  from waggle.broker b
  join pg_stat_activity a
    on a.application_name in (left('waggle ' || b.name, 63), left('waggle ' || 'leader ' || b.name, 63))
  where b.start_id = $1::uuid and a.datname = current_database()
), stuck as materialized (
  select s.name, s.start_id, s.pid
  from session s
  where s.pooled and s.xact_start is not null and s.wait_event_type in ('Client', 'Lock')
    and not exists (select from session o where o.query_start > $2::timestamptz)
    and (pg_has_role(s.usesysid, 'usage') or pg_has_role('pg_signal_backend', 'usage'))
    and (current_setting('is_superuser')::bool or not (select r.rolsuper from pg_roles r where r.oid = s.usesysid))
  order by s.wait_event_type = 'Client'
), ended as materialized (
  select s.name, s.start_id, s.pid, pg_terminate_backend(s.pid) as ended from stuck s
)
select name, start_id, pid from ended where ended
