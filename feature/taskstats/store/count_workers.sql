-- CountWorkers: up to $4 tasks of each of the queues $1 that had a registered worker in the last $3 seconds, with the number of those
-- that were seen in the last $2 seconds and have not stopped. Workers with the same tasks are unnested once. Locks nothing.
select i.queue_id, c.task, c.workers
from unnest($1::bigint[]) as i (queue_id)
cross join lateral (
  select t.task, sum(s.workers)::int as workers
  from (
    select w.tasks, count(*) filter (where not w.stopped and w.seen_at > now() - make_interval(secs => $2::float8)) as workers
    from waggle.task_worker w
    where w.queue_id = i.queue_id and w.seen_at > now() - make_interval(secs => $3::float8)
    group by w.tasks
  ) s, unnest(s.tasks) as t (task)
  group by t.task order by 2 desc, 1 limit $4
) c
