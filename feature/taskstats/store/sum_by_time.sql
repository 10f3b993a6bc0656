-- SumByTime: the rows of $2 minutes of the queues $1 since $3, summed into buckets of $4 minutes. $5 is the name of a task, or empty
-- for all. Locks nothing.
with found as materialized (
  select date_bin(make_interval(mins => $4::int), m.bucket, $3::timestamptz) as at, m.completed, m.failed, m.failed_attempts, m.durations
  from unnest($1::bigint[]) as i (queue_id)
  cross join lateral (
    select * from waggle.task_metric
    -- The row comparison rules out task_metric_age, which has the rows of all queues.
    where queue_id = i.queue_id and (queue_id, minutes, bucket) between (i.queue_id, $2::int, $3) and (i.queue_id, $2, now())
      and $5::text in ('', task) offset 0
  ) m
), parts as (
  select at, 0 as position, sum(completed) as completed, sum(failed) as failed, sum(failed_attempts) as failed_attempts, 0 as n
  from found group by at
  union all
  select f.at, d.position, 0, 0, 0, sum(d.n) from found f, unnest(f.durations) with ordinality as d (n, position) group by 1, 2
)
select at, sum(completed)::bigint, sum(failed)::bigint, sum(failed_attempts)::bigint,
       array_agg(n::bigint order by position) filter (where position > 0)
from parts group by at order by at
