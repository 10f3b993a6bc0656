-- Complete: holder $3 has archived partition $1 below offset $4, which moves the cursor of group $5 and frees the row. Locks the row,
-- then the cursor. No transaction waits for the row while it holds a cursor.
with done as (
  update waggle.archive
  set next_offset = $4, holder = null, held_until = '-infinity',
      object_name = null, object_start = null, object_end = null, object_bytes = null, object_sum = null
  where partition_id = $1 and group_name = $2 and holder = $3
  returning partition_id
), moved as (
  update waggle.cursor c
  set committed = $4 - 1, batch_end = null, lease = null, lease_expires_at = null, attempt_offset = -1, attempt = 0, retry = 0
  where c.partition_id = (select d.partition_id from done d) and c.group_id = $5 and c.committed < $4 - 1
)
select from done
