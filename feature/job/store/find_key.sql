-- FindKey: the idempotency key of the job at offset $3 of partition $2 in queue $1, if it has had a step or a message there. Locks nothing.
select j.job from waggle.stepped_job j where j.partition_id = $2 and j.record_offset = $3 and (j.queue_id = $1) is true limit 1
