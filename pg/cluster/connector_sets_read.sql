-- ConnectorSets: the connectors of each live broker that has published them. $1 is how old a heartbeat may be, in seconds.
-- Locks nothing.
select b.start_id, b.name, s.value
from waggle.broker b
cross join lateral (select s.value from waggle.setting s where s.name = 'connectors:' || b.start_id limit 1) s
where b.left_at is null and b.seen_at > clock_timestamp() - make_interval(secs => $1::float8)
order by b.name, b.start_id
