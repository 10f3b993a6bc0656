-- Write, after write_workers.sql: adds the counts $3 to $8 of the groups ($1, $2) to the current rows of one minute and of
-- $9 minutes, with the number of workers that all brokers have recorded. Locks those rows in key order.
insert into waggle.group_metric as m (queue_id, group_name, minutes, bucket,
    completed, failed, retried, timed, duration_sum_ms, duration_max_ms, workers)
select i.queue_id, i.group_name, r.minutes, date_bin(make_interval(mins => r.minutes), now(), timestamptz 'epoch'),
       i.completed, i.failed, i.retried, i.timed, i.sum_ms, i.max_ms, c.workers
from unnest($1::bigint[], $2::text[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::bigint[], $8::bigint[])
  as i (queue_id, group_name, completed, failed, retried, timed, sum_ms, max_ms)
cross join lateral (
  select count(*) as workers from (
    select w.digest from waggle.group_worker w
    where w.queue_id = i.queue_id and w.group_name = i.group_name and w.expires_at > now()
    union
    select p.digest from waggle.idle_period p
    cross join lateral (select * from waggle.idle_run r where r.id = p.run limit 1) r
    where p.queue_id = i.queue_id and p.group_name = i.group_name and p.until = 'infinity'
      and r.expires_at > now() and r.seen_at <= clock_timestamp()
  ) w
) c
cross join (values (1), ($9::int)) r (minutes)
order by 1, 2, 3
on conflict (queue_id, group_name, minutes, bucket) do update
set completed = m.completed + excluded.completed, failed = m.failed + excluded.failed, retried = m.retried + excluded.retried,
    timed = m.timed + excluded.timed, duration_sum_ms = m.duration_sum_ms + excluded.duration_sum_ms,
    duration_max_ms = greatest(m.duration_max_ms, excluded.duration_max_ms), workers = greatest(m.workers, excluded.workers)
