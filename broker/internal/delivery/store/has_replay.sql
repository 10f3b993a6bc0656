-- HasReplay: whether group $2 has a replay at (partition $1, offset $3). Locks nothing.
select exists (select from waggle.replay r where r.partition_id = $1 and r.group_name = $2 and r.record_offset = $3)
