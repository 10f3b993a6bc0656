-- Update, under lock_group.sql: deletes the members $3.
with gone as materialized (select $1::uuid as tenant, $2::text as group_name, unnest($3::text[]) as id)
delete from waggle.kafka_member m using gone g
where m.tenant = any (array[g.tenant]) and m.group_name = g.group_name and m.id = g.id
