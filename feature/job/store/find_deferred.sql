-- FindDeferred: the record of message ID $3 in queue $2 of tenant $1, and whether any records a cancellation of timer $4.
-- Always returns one row. Locks nothing.
select coalesce(d.ending, ''), coalesce(d.partition_id, 0), coalesce(d.record_offset, 0),
       exists (select from waggle.deferred_job c where c.tenant = $1 and c.queue = $2 and c.timer_key = $4 and c.ending = 'cancelled')
from (select) one
left join waggle.deferred_job d on d.tenant = $1 and d.queue = $2 and d.message_id = $3
