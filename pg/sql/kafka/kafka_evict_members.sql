-- Under kafka_evict_groups.sql: deletes the members. A statement of its own sees those that joined while it waited.
delete from waggle.kafka_member m where m.tenant = $1 and m.group_name = any ($2::text[])
