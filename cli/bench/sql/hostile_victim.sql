-- A server process that serves a broker of this database (hostile case crash).
select pid from pg_stat_activity
where datname = current_database() and backend_type = 'client backend' and application_name like 'waggle ' || '%'
  and application_name <> 'waggle ' || 'bench'
limit 1
