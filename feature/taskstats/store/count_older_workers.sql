-- CountOlderWorkers: for each of the queues $1, the connected workers of its group tasks whose process has not registered. The
-- connected ones are those of package groupstats. Locks nothing.
select i.queue_id, (
  select count(distinct w.digest) from (
    select w.digest, w.name, w.client from waggle.group_worker w
    where w.queue_id = i.queue_id and w.group_name = 'tasks' and w.expires_at > now()
    union all
    select p.digest, p.name, p.client from waggle.idle_period p
    cross join lateral (select * from waggle.idle_run r where r.id = p.run limit 1) r
    where p.queue_id = i.queue_id and p.group_name = 'tasks' and p.until = 'infinity'
      and r.expires_at > now() and r.seen_at <= clock_timestamp()
  ) w
  where (w.name, w.client) not in (select t.name, t.client from waggle.task_worker t where t.queue_id = i.queue_id))
from unnest($1::bigint[]) as i (queue_id)
