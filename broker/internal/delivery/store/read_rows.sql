-- Load: the first $3 rows of group $1 after ID $2. Locks nothing.
select m.id, m.partition_id, m.first_offset, m.members, m.hashes, m.leased, m.rejected, m.attempts, m.failures, m.expiries,
       m.due_at, m.first_delivered_at, m.lease, m.last_error, m.replayed, m.stamp,
       coalesce(/*tracked m.cancelled, tracked*/ false), coalesce(/*tracked m.redelivered_at, tracked*/ null::timestamptz),
       coalesce(/*routed m.task, routed*/ null::text), coalesce(/*routed m.task_value, routed*/ null::bytea)
from waggle.open_message m
where m.group_id = $1 and m.id > $2
order by m.id limit $3
