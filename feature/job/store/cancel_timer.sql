-- CancelTimer: deletes timer $3 of queue $2 of tenant $1, if it has the message ID $4.
-- It waits for a firing in progress, and then finds no row. The record lasts
-- as long as the longest history among the queue's groups, and at least a day. Locks the timer.
with deleted as (
  delete from waggle.timer t where t.tenant = $1 and t.queue = $2 and t.timer_key = $3 and t.message_id = $4
  returning t.tenant, t.queue, t.timer_key
)
insert into waggle.cancelled_timer (tenant, queue, timer_key, cancelled_at, expires_at)
select d.tenant, d.queue, d.timer_key, now(), now() + interval '1 second' * greatest(86400, (
  select max(g.history_seconds) from waggle.queue q join waggle.consumer_group g on g.queue_id = q.id
  where q.tenant = d.tenant and q.name = d.queue))
from deleted d
on conflict (tenant, queue, timer_key) do update set cancelled_at = excluded.cancelled_at, expires_at = excluded.expires_at
