-- RetireIndex: detaches index $1 from its queue. Reads and the job's other steps no longer use it.
update waggle.compaction_index set queue_id = null where id = $1::bigint and queue_id + 0 is not null
