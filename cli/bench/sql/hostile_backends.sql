-- Ends every connection of the brokers to this database (hostile case backends).
select count(pg_terminate_backend(pid)) from pg_stat_activity
where datname = current_database() and pid <> pg_backend_pid() and application_name like 'waggle ' || '%'
  and application_name <> 'waggle ' || 'bench'
