-- OpenView.Rows: all open messages of group $1 without their errors, each row with the first retained offset of its partition.
-- The limit on open messages bounds the result. Needs schema step 16. Locks nothing.
select o.id, o.partition_id, o.first_offset, o.members, coalesce(f.live_offset, 0), o.leased, o.attempts, o.failures,
       o.expiries, o.due_at, o.lease, o.hashes
from waggle.open_message o
left join waggle.log_start f on f.partition_id = o.partition_id
where o.group_id = $1
