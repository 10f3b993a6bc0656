-- Load, under lock_group.sql: the tasks of the queue of group $1 whose delivery is restricted or widened. Their list of limits
-- is read through JSON, because schema step 36 may not have been applied.
select t.name, t.concurrency, t.rate_per_second, t.limit_by, to_jsonb(t) -> 'limits', t.paused, t.orphaned
from waggle.task t
where t.queue_id = (select g.queue_id from waggle.consumer_group g where g.id = $1)
  and (t.concurrency > 0 or t.rate_per_second > 0 or t.paused or t.orphaned)
