-- Update, in the group's turn: creates group $2 of tenant $1, unless the tenant has $3 groups.
insert into waggle.kafka_group (tenant, name)
select $1, $2
where (select count(*) from waggle.kafka_group g where g.tenant = $1) < $3::bigint
