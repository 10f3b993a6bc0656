-- Lock, Direct, Load: the changes of group $1 from version $2 on, and its rows after ID $3, in no order. One statement, so that they
-- agree even without the group's lock. The columns are those of read_rows.sql, and a last one that is null for a row. A change uses
-- the first three. Locks nothing.
select m.id, m.partition_id, m.first_offset, m.members, m.hashes, m.leased, m.rejected, m.attempts, m.failures, m.expiries,
       m.due_at, m.first_delivered_at, m.lease, m.last_error, m.replayed, m.stamp,
       coalesce(/*tracked m.cancelled, tracked*/ false), coalesce(/*tracked m.redelivered_at, tracked*/ null::timestamptz),
       coalesce(/*routed m.task, routed*/ null::text), coalesce(/*routed m.task_value, routed*/ null::bytea),
       null::bigint[]
from waggle.open_message m
where m.group_id = $1 and m.id > $3
union all
select c.version, c.token, c.last_id, 0, null, false, false, 0, 0, 0, null, null, null, null, false, null, false, null, null, null,
       c.deleted
from waggle.open_message_change c
where c.group_id = $1 and c.version >= $2
