-- Brokers: the $1 most recently seen brokers of the registry, newest first, with their reports. Locks nothing.
select b.start_id, b.name, b.http, b.left_at is not null, b.started_at, clock_timestamp() - b.seen_at,
       s.value, coalesce(clock_timestamp() - s.changed_at, '0')
from waggle.broker b
left join lateral (select * from waggle.setting s where s.name = 'alertreport:' || b.start_id::text limit 1) s on true
order by b.seen_at desc
limit $1::int
