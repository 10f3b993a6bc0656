-- Load, under lock_group.sql: the tasks of the queue of group $1 whose delivery is restricted or widened.
select t.name, t.concurrency, t.rate_per_second, t.limit_by, t.paused, t.orphaned
from waggle.task t
where t.queue_id = (select g.queue_id from waggle.consumer_group g where g.id = $1)
  and (t.concurrency > 0 or t.rate_per_second > 0 or t.paused or t.orphaned)
