-- FindFrozen: which of the brokers with start ids $1 have begun no statement for $2 ms, on their pools or their leader
-- session, while the server waits for them in a transaction with locks. Every row lock needs a transaction id. Locks nothing.
select b.start_id, max(a.query_start) as last_statement
from waggle.broker b
join pg_stat_activity a
  on a.application_name in (left('waggle ' || b.name, 63), left('waggle ' || 'leader ' || b.name, 63))
where b.start_id = any ($1::uuid[]) and b.left_at is null and a.datname = current_database()
  and left('waggle ' || b.name, 63) <> current_setting('application_name')
  -- Another process of this name has sent a heartbeat since.
  and not exists (
    select from waggle.broker o
    where left('waggle ' || o.name, 63) = left('waggle ' || b.name, 63) and o.left_at is null and o.seen_at > b.seen_at)
group by b.start_id, b.seen_at
-- A time in the future is from before the clock was set back.
having not bool_or(
    a.query_start between clock_timestamp() - make_interval(secs => $2::float8 / 1000) and clock_timestamp())
  -- If all sessions are younger than its last heartbeat, they are those of a successor that has not registered yet.
  and bool_or(a.backend_start not between b.seen_at and clock_timestamp())
  and bool_or(case
    when a.xact_start is null or a.wait_event_type is distinct from 'Client' then false
    when a.backend_xid is not null then true
    else exists (select from pg_locks k where k.pid = a.pid and k.locktype = 'advisory') end)
