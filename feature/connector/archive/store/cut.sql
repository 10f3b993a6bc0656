-- Cut: holder $3 ends the planned object of partition $1 and group $2 at offset $4, with the size $5 and the hash $6. Locks the row.
--
-- next_offset moves there at once. That marks the plan as cut, and fails the claim of any broker, of any release, whose scan saw the
-- whole range under the same name.
update waggle.archive
set next_offset = $4, object_end = $4, object_bytes = $5, object_sum = $6
where partition_id = $1 and group_name = $2 and holder = $3
