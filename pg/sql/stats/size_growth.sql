-- QueueSizes: the messages that the queues $1 have received and evicted in the last day, and their ages in seconds. It reads
-- each hour that is summed up, and each minute since. Locks nothing.
with edges as materialized (
  select d.first, greatest(d.first, (
    select max(m.bucket) + interval '1 hour' from waggle.queue_metric m
    where m.minutes = 60 and m.bucket < date_trunc('hour', now() - interval '5 minutes'))) as summed
  from (select date_trunc('hour', now() - interval '23 hours 30 minutes') as first) d
), spans (minutes, low, high) as materialized (
  select 60, first, summed from edges
  union all
  select 1, summed, now() from edges
), sums as materialized (
  select m.queue_id, sum(m.push_messages) as pushed, sum(m.evicted) as evicted
  from spans s
  cross join lateral (
    select m.queue_id, m.push_messages, m.evicted from waggle.queue_metric m
    where m.queue_id = any ($1::bigint[]) and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high offset 0
  ) m
  group by m.queue_id
)
select q.id, coalesce(s.pushed, 0)::bigint, coalesce(s.evicted, 0)::bigint, extract(epoch from now() - q.created_at)::float8
from waggle.queue q
left join sums s on s.queue_id = q.id
where q.id = any ($1::bigint[])
