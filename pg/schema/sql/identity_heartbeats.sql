-- NewIdentity: the brokers whose last heartbeat is at most $1 seconds old. Takes no row lock.
select start_id, seen_at, name, version, system_needs, system_knows, record_knows,
  extract(epoch from clock_timestamp() - seen_at)::float8
from waggle.broker
where left_at is null and seen_at > clock_timestamp() - make_interval(secs => $1::float8)
order by name, start_id
