-- ReadTasks: the tasks of the queues $1, and whether each was registered in the last $2 seconds. Their list of limits is read
-- through JSON, because schema step 36 may not have been applied. Locks nothing.
select t.queue_id, t.name, t.concurrency, t.rate_per_second, t.limit_by, to_jsonb(t) -> 'limits', t.paused, t.orphaned,
       t.registered_at is not null,
       coalesce(t.registered_at between now() - make_interval(secs => $2::float8) and clock_timestamp(), false)
from unnest($1::bigint[]) as i (queue_id)
cross join lateral (select * from waggle.task t where t.queue_id = i.queue_id offset 0) t
