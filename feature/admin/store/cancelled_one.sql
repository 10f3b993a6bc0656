-- IsCancelled: a row if group $1 has cancelled the message at offset $3 of partition $2. The history counts only if the group has
-- passed it ($4), because a seek forgets cancellations but keeps the history. Locks nothing.
select true
from waggle.consumer_group g
where g.id = $1 and g.cancels and (
  exists (select from waggle.cancelled_message m where m.group_id = $1 and m.partition_id = $2 and m.record_offset = $3::bigint)
  or $4::boolean and (
    select h.state = 'cancelled' and h.recorded_at > now() - g.history_seconds * interval '1 second'
    from waggle.message_history h
    where h.group_id = $1 and h.partition_id = $2 and h.first_offset = $3::bigint - $3::bigint % 64 and h.ordinal > 0
      and h.members & (1::bigint << ($3::bigint % 64)::int) <> 0
    order by h.ordinal desc limit 1))
