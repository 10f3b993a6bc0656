-- CountIDs: the transactional IDs of tenant $1 from $3 to $4, or 0 if $2 exists. Locks nothing.
select count(*) filter (where t.tenant = $1::uuid) from waggle.kafka_transaction t
where t.id >= $3::uuid and t.id <= $4::uuid
  and (select true from waggle.kafka_transaction o where o.id = $2::uuid) is null
