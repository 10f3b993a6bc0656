-- EndLeaderSession: ends the backend ($1 pid, $2 backend_start) of the leader of epoch $3 and start id $4, if this role may
-- terminate it, it is in this database, the row still names it, its leader has not stamped itself for $5 ms, and the server
-- has waited for its next statement for $6 ms. A pid alone could by now be somebody else's. The row of a copied schema names
-- the leader of another installation, which the session's name shows. It waits for the backend to exit, so that a campaign
-- that follows finds the lock free. Locks nothing.
select pg_terminate_backend(a.pid, 1000)
from waggle.leader l
join waggle.leader_seen s on s.epoch = l.epoch
join pg_stat_activity a on a.pid = l.pid and a.backend_start = l.backend_start
where a.pid = $1::int and a.backend_start = $2::timestamptz and l.epoch = $3::bigint and l.start_id = $4::uuid
  and (pg_has_role(a.usesysid, 'usage') or pg_has_role('pg_signal_backend', 'usage'))
  and (current_setting('is_superuser')::bool or not (select r.rolsuper from pg_roles r where r.oid = a.usesysid))
  and a.datname = current_database()
  and (starts_with(a.application_name, 'waggle ') or a.application_name !~ '^waggle[ /]')
  and s.seen_at < clock_timestamp() - make_interval(secs => $5::float8 / 1000)
  and a.wait_event = 'ClientRead'
  and a.state_change not between clock_timestamp() - make_interval(secs => $6::float8 / 1000) and clock_timestamp()
