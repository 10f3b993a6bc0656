-- RecordCopy: group $2's job at offset $4 of partition $3 has a copy at offset $6 of partition $5. So have the jobs of which it was
-- itself the copy. It runs under the lock of the job's dead letter, and locks those rows.
with earlier as (
  update waggle.replayed_job set copy_partition_id = $5, copy_offset = $6
  where copy_partition_id = $3 and copy_offset = $4 and (group_name = $2) is true
)
insert into waggle.replayed_job (queue_id, group_name, partition_id, record_offset, copy_partition_id, copy_offset,
                                 message_id, partition, transaction_hash, expires_at)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, now() + interval '1 day')
on conflict (partition_id, record_offset, group_name) do update
set copy_partition_id = excluded.copy_partition_id, copy_offset = excluded.copy_offset
