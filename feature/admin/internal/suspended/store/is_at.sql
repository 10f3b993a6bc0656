-- IsAt: whether the replay of group $2 at offset $3 of partition $1 is a suspended job. Locks nothing.
select (r.due_at = 'infinity') is true from waggle.replay r
where r.partition_id = $1 and r.group_name = $2 and r.record_offset between $3 and $3
order by r.record_offset limit 1
