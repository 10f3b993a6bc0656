-- Under kafka_evict_groups.sql: deletes the members of the groups that it has emptied. A statement of its own sees those
-- that joined while it waited.
delete from waggle.kafka_member m where m.tenant = $1 and m.group_name = any ($2::text[])
  and not exists (select from waggle.kafka_group g where g.tenant = m.tenant and g.name = m.group_name and g.phase <> 'Empty')
