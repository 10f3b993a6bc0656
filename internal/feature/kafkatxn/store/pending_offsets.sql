-- PendingOffsets: the partitions in which group $2 of tenant $1 has a pending offset. Locks nothing.
select distinct q.name, o.number
from waggle.kafka_transaction t
join waggle.kafka_transaction_offset o on o.transaction_id = t.id and o.group_name = $2
join waggle.queue q on q.id = o.queue_id
where t.state = 'Ongoing' and t.tenant = $1
