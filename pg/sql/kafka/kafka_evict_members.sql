-- Under kafka_evict_groups.sql: deletes the members of the groups that it has emptied. A statement of its own sees those
-- that joined while it waited.
with emptied as materialized (
  select $1::uuid as tenant, i.name from unnest($2::text[]) as i (name)
  where (select true from waggle.kafka_group g where g.tenant = $1 and g.name = i.name and g.phase <> 'Empty') is null
)
delete from waggle.kafka_member m using emptied e where m.tenant = any (array[e.tenant]) and m.group_name = e.name
