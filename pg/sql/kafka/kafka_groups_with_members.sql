-- evictAllKafkaMembers: for each tenant, in order, the Kafka groups that have members. Locks nothing.
-- scans kafka_member: after a failover or restore, every member is evicted
select m.tenant, array_agg(distinct m.group_name) from waggle.kafka_member m group by m.tenant order by m.tenant
