-- checkServer: a GRANT for each system view or function that brokers need and this role cannot use. A view also needs the function
-- behind it. Locks nothing.
select format('GRANT SELECT ON pg_catalog.%I TO %I;', name, current_user)
from unnest(array['pg_stat_activity', 'pg_locks', 'pg_settings', 'pg_stat_bgwriter', 'pg_database']) name
where not has_table_privilege('pg_catalog.' || name, 'select')
union all
select format('GRANT EXECUTE ON FUNCTION pg_catalog.%s TO %I;', f, current_user)
from unnest(array[
  'pg_stat_get_activity(integer)', 'pg_lock_status()', 'pg_show_all_settings()', 'pg_xact_status(xid8)', 'pg_current_xact_id()',
  'pg_control_system()', 'pg_postmaster_start_time()', 'pg_is_in_recovery()',
  'pg_try_advisory_lock(integer,integer)', 'pg_advisory_unlock(integer,integer)',
  -- PostgreSQL 17 added the fourth argument.
  'pg_logical_emit_message(boolean,text,text)', 'pg_logical_emit_message(boolean,text,text,boolean)'
]) f
where not has_function_privilege(to_regprocedure('pg_catalog.' || f)::oid, 'execute')
order by 1
