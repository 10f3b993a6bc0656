-- Series: the rows of $3 minutes of group $2 of queue $1 since $5, summed into buckets of $4 minutes. Locks nothing.
-- Idle periods supply the workers at the start of each bucket. One that joins later causes a row, which counts all of them.
select date_bin(make_interval(mins => $4::int), bucket, $5::timestamptz),
       sum(completed)::bigint, sum(failed)::bigint, sum(retried)::bigint, sum(timed)::bigint,
       round(sum(duration_sum_ms) / greatest(sum(timed), 1), 1)::float8, max(duration_max_ms), max(workers)
from (
  select bucket, completed, failed, retried, timed, duration_sum_ms, duration_max_ms, workers
  from waggle.group_metric
  -- The row comparison rules out group_metric_age, which has the rows of all groups.
  where queue_id = $1 and (group_name, minutes, bucket) between ($2::text, $3::int, $5) and ($2, $3, now())
  union all
  select b.bucket, 0, 0, 0, 0, 0, 0, count(distinct p.digest)
  from waggle.idle_period p
  cross join lateral generate_series(
    date_bin(make_interval(mins => $4), greatest(p.since, $5), $5),
    least(now(), coalesce(nullif(p.until, 'infinity'), (select r.seen_at from waggle.idle_run r where r.id = p.run))),
    make_interval(mins => $4)) b (bucket)
  where p.queue_id = $1 and p.group_name = $2 and p.until >= $5 and b.bucket >= date_trunc('minute', p.since)
  group by 1
) m
group by 1
order by 1
