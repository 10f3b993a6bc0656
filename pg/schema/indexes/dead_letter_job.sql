-- For job lists, which order the dead letters of tasks like their messages. The second condition is always true. It keeps other
-- statements from choosing this index.
create index concurrently if not exists dead_letter_job on waggle.dead_letter (queue_id, pushed_at, partition_id, record_offset)
  where group_name = 'tasks' and retry_count >= 0
