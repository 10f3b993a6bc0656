-- AddPartitions, under lock.sql: adds the partitions ($3, $4) of tenant $2 to the transaction of $1.
insert into waggle.kafka_transaction_partition as p (transaction_id, tenant, topic, number, added)
select distinct $1::uuid, $2::uuid, i.topic, i.number, true from unnest($3::text[], $4::int[]) as i (topic, number)
on conflict (transaction_id, topic, number) do update set added = true where not p.added
