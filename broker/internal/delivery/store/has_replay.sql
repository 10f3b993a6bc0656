-- HasReplay: whether group $2 has a replay at (partition $1, offset $3). Locks nothing.
select (select true from waggle.replay r where r.partition_id = $1 and r.group_name = $2 and r.record_offset between $3 and $3
        order by r.record_offset desc limit 1) is not null
