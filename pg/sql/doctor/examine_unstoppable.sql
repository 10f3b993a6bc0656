-- Examination.UnstoppableRemedies: what frozen_end.sql and end_stuck_sessions.sql lack under this role, for the sessions of registered brokers. This
-- session represents brokers that are not running. Locks nothing.
select distinct c.remedy
from pg_stat_activity a
join pg_roles r on r.oid = a.usesysid
cross join lateral (values
  (a.backend_start is null, format('GRANT pg_read_all_stats TO %I;', current_user)),
  (not pg_has_role(a.usesysid, 'usage') and not pg_has_role('pg_signal_backend', 'usage'), format('GRANT pg_signal_backend TO %I;', current_user)),
  (not has_function_privilege('pg_terminate_backend(integer,bigint)', 'execute'),
   format('GRANT EXECUTE ON FUNCTION pg_catalog.pg_terminate_backend(integer,bigint) TO %I;', current_user)),
  (a.state = 'disabled', format('ALTER ROLE %I IN DATABASE %I SET track_activities = on;', a.usename, a.datname)),
  (r.rolsuper and not current_setting('is_superuser')::bool, format('Stop running brokers as the superuser %I.', a.usename))
) c (needed, remedy)
where c.needed and a.datname = current_database()
  and (a.pid = pg_backend_pid() or a.application_name in (select left('waggle ' || b.name, 63) from waggle.broker b where b.left_at is null))
order by 1
