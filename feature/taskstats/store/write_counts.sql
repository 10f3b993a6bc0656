-- WriteCounts: adds the counts $3 to $6 of the tasks ($1, $2) to the current rows of one minute and of $7 minutes. $6 has array
-- literals. Locks the queues against deletion, then those rows in key order.
with queues as materialized (
  select q.id from waggle.queue q where q.id = any ($1::bigint[]) order by q.id for key share
)
insert into waggle.task_metric as m (queue_id, minutes, bucket, task, completed, failed, failed_attempts, durations)
select i.queue_id, r.minutes, date_bin(make_interval(mins => r.minutes), now(), timestamptz 'epoch'), i.task collate "C",
       i.completed, i.failed, i.failed_attempts, i.durations::bigint[]
from unnest($1::bigint[], $2::text[], $3::bigint[], $4::bigint[], $5::bigint[], $6::text[])
  as i (queue_id, task, completed, failed, failed_attempts, durations)
cross join (values (1), ($7::int)) r (minutes)
where i.queue_id in (select id from queues)
order by 1, 2, 4
on conflict (queue_id, minutes, bucket, task) do update
set completed = m.completed + excluded.completed, failed = m.failed + excluded.failed,
    failed_attempts = m.failed_attempts + excluded.failed_attempts,
    durations = array(select coalesce(d.stored, 0) + coalesce(d.added, 0)
                      from unnest(m.durations, excluded.durations) with ordinality as d (stored, added, position) order by d.position)
