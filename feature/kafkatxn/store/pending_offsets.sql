-- PendingOffsets: the partitions in which group $2 of tenant $1 has a pending offset. Locks nothing.
select distinct q.name, o.number
from waggle.kafka_transaction t
cross join lateral (
  select o.queue_id, o.number from waggle.kafka_transaction_offset o
  where o.transaction_id = any (array[t.id]) and o.group_name = $2 order by o.transaction_id
) o
cross join lateral (select q.name from waggle.queue q where q.id = o.queue_id limit 1) q
where t.state = 'Ongoing' and t.tenant = $1
