-- Part of read_endings.sql from schema step 31 on: whether the job has been replayed as a copy. Locks nothing.
or (select true from waggle.replayed_job r
    where r.partition_id = j.partition_id and r.record_offset = j.record_offset and r.group_name = $5 limit 1) is true
