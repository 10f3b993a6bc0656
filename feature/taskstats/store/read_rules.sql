-- ReadRules: the tasks of the queues $1 that have a rule. Before step 36 the table has no limits, and the name means the null of
-- before_step. Locks nothing.
select i.queue_id, t.*
from unnest($1::bigint[]) as i (queue_id)
cross join (select null::jsonb as limits) before_step
cross join lateral (
  select t.name, t.concurrency, t.rate_per_second, t.limit_by, limits, t.paused, t.orphaned from waggle.task t
  where t.queue_id = i.queue_id and (t.concurrency > 0 or t.rate_per_second > 0 or t.paused or t.orphaned) offset 0
) t
