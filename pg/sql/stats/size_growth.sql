-- QueueSizes: the messages that the queues $1 have received and evicted in the last day, and their ages in seconds. It probes
-- each hour that is summed up, and each minute since. Locks nothing.
with edges as materialized (
  select d.first, greatest(d.first, (
    select m.bucket + interval '1 hour' from waggle.queue_metric m
    where m.minutes between 60 and 60 and m.bucket < date_trunc('hour', now() - interval '5 minutes')
    order by m.minutes desc, m.bucket desc limit 1)) as summed
  from (select date_trunc('hour', now() - interval '23 hours 30 minutes') as first) d
), buckets as materialized (
  select 60 as minutes, generate_series(first, summed - interval '1 hour', interval '1 hour') as bucket from edges
  union all
  select 1, generate_series(summed, now(), interval '1 minute') from edges
)
select q.id, coalesce(sum(m.pushed), 0)::bigint, coalesce(sum(m.evicted), 0)::bigint,
       extract(epoch from now() - q.created_at)::float8
from waggle.queue q
cross join buckets b
cross join lateral (
  select sum(m.push_messages) as pushed, sum(m.evicted) as evicted from waggle.queue_metric m
  where m.minutes = b.minutes and m.bucket = b.bucket and m.queue_id = q.id
) m
where q.id = any ($1::bigint[])
group by q.id
