-- Fallbacks: the brokers with a heartbeat within $1 that have stored a reason. Locks nothing.
select b.name, s.value #>> '{}'
from waggle.broker b
cross join lateral (select s.value from waggle.setting s where s.name = 'fallback:' || b.start_id limit 1) s
where b.left_at is null and b.seen_at > clock_timestamp() - $1::interval and s.value <> '""'
order by b.name, b.start_id
