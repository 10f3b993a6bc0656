-- CleanKafkaGroups: whether kafka_delete_abandoned.sql has work. Locks nothing.
select exists (select from waggle.kafka_group g where g.check_at < clock_timestamp() - make_interval(secs => $1))
