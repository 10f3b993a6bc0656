-- QueueSizes: the messages that the queues $1 have received and evicted in the last day, and their ages in seconds. It reads
-- each hour that is summed up, and each minute since. Locks nothing.
-- Doctor asks for hundreds of queues, and one pass over the day is cheaper for those
with edges as materialized (
  select d.first, greatest(d.first, (
    select m.bucket + interval '1 hour' from waggle.queue_metric m
    where m.minutes between 60 and 60 and m.bucket < date_trunc('hour', now() - interval '5 minutes')
    order by m.minutes desc, m.bucket desc limit 1)) as summed
  from (select date_trunc('hour', now() - interval '23 hours 30 minutes') as first) d
), spans (minutes, low, high) as materialized (
  select 60, first, summed from edges
  union all
  select 1, summed, now() from edges
), sums as materialized (
  select m.queue_id, sum(m.push_messages) as pushed, sum(m.evicted) as evicted
  from spans s
  cross join lateral (
    (select * from waggle.queue_metric m
     where cardinality($1::bigint[]) = 1 and m.queue_id = ($1::bigint[])[1] and m.minutes = s.minutes
       and m.bucket >= s.low and m.bucket < s.high offset 0)
    union all
    (select * from waggle.queue_metric m
     where cardinality($1::bigint[]) > 1 and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high order by m.bucket)
  ) m
  group by m.queue_id
)
select q.id, coalesce(s.pushed, 0)::bigint, coalesce(s.evicted, 0)::bigint, extract(epoch from now() - q.created_at)::float8
from waggle.queue q
left join sums s on s.queue_id = q.id
where q.id = any ($1::bigint[])
