-- ReadLetterError: the ID and the start of the error of the dead letter of group $1 at offset $3 of partition $2. Locks nothing.
select d.id, substring(d.error for 2048) from waggle.dead_letter d
where d.partition_id = $2 and d.record_offset = $3 and d.group_name = $1 limit 1
