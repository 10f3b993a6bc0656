-- DeadTimers: up to $1 queues that have dead timers, and their number up to $2. It skips through the index timer_dead.
-- Locks nothing.
-- scans timer: the search begins at the first entry of timer_dead
with recursive queues as (
  (select t.tenant, t.queue from waggle.timer t where t.due_at is null order by t.tenant, t.queue limit 1)
  union all
  select n.tenant, n.queue
  from queues q
  cross join lateral (
    select t.tenant, t.queue from waggle.timer t
    where t.due_at is null and (t.tenant, t.queue) > (q.tenant, q.queue)
    order by t.tenant, t.queue limit 1
  ) n
)
select q.tenant, q.queue, (
  select count(*) from (
    select from waggle.timer t where t.tenant = q.tenant and t.queue = q.queue and t.due_at is null limit $2::int
  ) dead)
from (select * from queues limit $1::int) q
