-- LockOffsets, under lock.sql: the pending offsets of $1. A seek deletes them before it moves cursors, so one waits for the other.
select o.group_name, o.queue_id, o.number, o.next_offset, o.metadata
from waggle.kafka_transaction_offset o where o.transaction_id = $1
order by o.group_name, o.queue_id, o.number
for update
