-- ReadRules: the tasks of the queues $1 that have a rule. Locks nothing.
select t.queue_id, t.name, t.concurrency, t.rate_per_second, t.limit_by, t.paused, t.orphaned
from unnest($1::bigint[]) as i (queue_id)
cross join lateral (
  select * from waggle.task t
  where t.queue_id = i.queue_id and (t.concurrency > 0 or t.rate_per_second > 0 or t.paused or t.orphaned) offset 0
) t
