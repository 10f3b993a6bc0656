-- Series: the rows of $3 minutes of group $2 of queue $1 since $5, summed into buckets of $4 minutes. Locks nothing.
select date_bin(make_interval(mins => $4::int), bucket, $5::timestamptz),
       sum(completed)::bigint, sum(failed)::bigint, sum(retried)::bigint, sum(timed)::bigint,
       round(sum(duration_sum_ms) / greatest(sum(timed), 1), 1)::float8, max(duration_max_ms), max(workers)
from waggle.group_metric
where queue_id = $1 and group_name = $2 and minutes = $3 and bucket between $5 and now()
group by 1
order by 1
