-- CleanKafkaGroups: deletes up to $2 Kafka groups whose check has been overdue for $1 s, and their members. Any request of a member
-- would have made that check. Skips locked groups.
-- scans kafka_group: it holds only the groups of the last hour, and an index on check_at would slow their requests
with old as materialized (
  select g.tenant, g.name from waggle.kafka_group g
  where g.check_at < clock_timestamp() - make_interval(secs => $1)
  limit $2 for update skip locked
), members as (
  delete from waggle.kafka_member m using old o where m.tenant = any (array[o.tenant]) and m.group_name = o.name
)
delete from waggle.kafka_group g using old o where g.tenant = any (array[o.tenant]) and g.name = o.name
