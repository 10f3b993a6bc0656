-- Drop: holder $3 forgets the object that it has planned in partition $1 of group $2. Locks the row.
update waggle.archive
set object_name = null, object_start = null, object_end = null, object_bytes = null, object_sum = null
where partition_id = $1 and group_name = $2 and holder = $3
