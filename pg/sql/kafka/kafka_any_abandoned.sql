-- CleanKafkaGroups: whether kafka_delete_abandoned.sql has work. Locks nothing.
-- scans kafka_group: it holds only the groups of the last hour, and an index on check_at would slow their requests
select exists (select from waggle.kafka_group g where g.check_at < clock_timestamp() - make_interval(secs => $1))
