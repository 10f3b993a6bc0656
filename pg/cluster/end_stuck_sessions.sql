-- DB.EndStuckSessions: ends the sessions of the brokers with start ids $1 in which the server has waited for the broker for $2 ms, in the
-- middle of a transaction, if the registry has not heard of it for as long. A session says only the name of its broker, as node
-- gives it, cut to what a server keeps; those that say our own name are left alone, as are those that this role may not see or
-- terminate (examine_unstoppable.sql). Locks nothing.
with stuck as materialized (
  select b.name, b.start_id, a.pid
  from (select clock_timestamp() - make_interval(secs => $2::float8 / 1000) as time) since,
       waggle.broker b join pg_stat_activity a on a.application_name = left('waggle ' || b.name, 63)
  where b.start_id = any ($1::uuid[]) and b.left_at is null and b.seen_at < since.time
    and (pg_has_role(a.usesysid, 'usage') or pg_has_role('pg_signal_backend', 'usage'))
    and (current_setting('is_superuser')::bool or not (select r.rolsuper from pg_roles r where r.oid = a.usesysid))
    and a.datname = current_database() and a.application_name <> current_setting('application_name')
    and a.xact_start is not null and a.wait_event in ('ClientRead', 'ClientWrite')
    -- A time in the future is from before the clock was set back.
    and greatest(a.query_start, a.state_change) not between since.time and clock_timestamp()
), ended as materialized (
  select s.name, s.start_id, s.pid, pg_terminate_backend(s.pid) as ended from stuck s
)
select name, start_id, pid from ended where ended
