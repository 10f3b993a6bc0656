-- SumByTask: the rows of $2 minutes of the queues $1 since $3, summed for up to $4 tasks of each queue. Locks nothing.
select i.queue_id, s.task, s.completed, s.failed, s.failed_attempts, s.durations
from unnest($1::bigint[]) as i (queue_id)
cross join lateral (
  with found as materialized (
    select task, completed, failed, failed_attempts, durations from waggle.task_metric
    -- The row comparison rules out task_metric_age, which has the rows of all queues.
    where queue_id = i.queue_id and (queue_id, minutes, bucket) between (i.queue_id, $2::int, $3::timestamptz) and (i.queue_id, $2, now())
  ), parts as (
    select task, 0 as position, sum(completed) as completed, sum(failed) as failed, sum(failed_attempts) as failed_attempts, 0 as n
    from found group by task
    union all
    select f.task, d.position, 0, 0, 0, sum(d.n) from found f, unnest(f.durations) with ordinality as d (n, position) group by 1, 2
  )
  select task, sum(completed)::bigint as completed, sum(failed)::bigint as failed, sum(failed_attempts)::bigint as failed_attempts,
         array_agg(n::bigint order by position) filter (where position > 0) as durations
  from parts group by task order by task limit $4
) s
