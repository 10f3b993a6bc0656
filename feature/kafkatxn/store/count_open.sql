-- CountOpen: the open transactions of tenant $1, or 0 if $2 is one of them. Locks nothing.
select count(*) from waggle.kafka_transaction t
where t.state = 'Ongoing' and t.tenant = $1
  and (select o.state from waggle.kafka_transaction o where o.id = $2) <> 'Ongoing'
