-- Queues: up to $3 queues after $2 that have timers, found by skipping through the primary key. Each count stops at $4. Locks nothing.
-- $5 limits the queues; see grant.Inspectable.
with recursive names as (
  (select queue from waggle.timer where tenant = $1 and queue > $2 order by queue limit 1)
  union all
  select n.queue from names,
  lateral (select queue from waggle.timer where tenant = $1 and queue > names.queue order by queue limit 1) n
)
select queue,
  (select count(*) from (select from waggle.timer t where t.tenant = $1 and t.queue = page.queue order by t.timer_key limit $4) timers),
  (select count(*) from (select from waggle.timer t where t.tenant = $1 and t.queue = page.queue and t.due_at is null limit $4) dead)
from (select queue from names where $5::text[] is null or queue like any ($5) limit $3) page
order by queue
