-- EmptyQueue: the tenant and name of queue $1, and its Kafka groups that have members and consume the queue. Locks nothing.
select q.tenant, q.name, array(
         select k.name from waggle.consumer_group g
         join waggle.kafka_group k on k.tenant = q.tenant and k.name = g.name
         where g.queue_id = q.id and k.phase <> 'Empty')
from waggle.queue q where q.id = $1
