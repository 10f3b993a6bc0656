-- CancelTimer, after cancel_timer.sql with the same arguments: records the cancellation under the message ID too. Locks nothing.
insert into waggle.deferred_job (tenant, queue, message_id, ending, timer_key, expires_at)
select c.tenant, c.queue, $4::uuid, 'cancelled', c.timer_key, c.expires_at
from waggle.cancelled_timer c where c.tenant = $1 and c.queue = $2 and c.timer_key = $3
on conflict do nothing
