-- ReadCancelled: the first $4 cancellations of group $1 in partition $2 from offset $3 on. Locks nothing.
select m.record_offset from waggle.cancelled_message m
where m.group_id = $1 and m.partition_id = $2 and m.record_offset >= $3
order by m.record_offset limit $4
