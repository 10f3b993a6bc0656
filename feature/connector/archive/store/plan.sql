-- Plan: holder $3 records the object that it is about to upload. The messages were read by the partition's name, which meant
-- partition $1 only if that still exists. Locks the row.
update waggle.archive
set object_name = $4, object_start = $5, object_end = $6, object_bytes = $7, object_sum = $8
where partition_id = $1 and group_name = $2 and holder = $3
  and exists (select from waggle.partition p where p.id = $1)
