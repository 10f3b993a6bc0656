-- For counting dead letters. PostgreSQL stores equal keys once, so a page holds about 1,200 of them.
create index concurrently if not exists dead_letter_count on waggle.dead_letter (queue_id, partition_id, group_name)
