-- LockOffsets, under lock.sql: the pending offsets of $1. A seek deletes them before it moves cursors, so one waits for the other.
-- add_offsets.sql explains the rows with leader epochs.
with held as materialized (
  select o.group_name, o.queue_id, o.number, o.next_offset, o.metadata
  from waggle.kafka_transaction_offset o where o.transaction_id = $1
  order by o.group_name, o.queue_id, o.number
  for update
), paired as (
  select h.*, max(h.next_offset) filter (where h.queue_id < 0) over (partition by h.group_name, abs(h.queue_id), h.number) as epoch
  from held h
)
select p.group_name, p.queue_id, p.number, p.next_offset, coalesce(p.epoch, 0)::int, p.metadata
from paired p where p.queue_id > 0
order by p.group_name, p.queue_id, p.number
