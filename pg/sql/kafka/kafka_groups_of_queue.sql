-- EmptyQueue: the tenant and name of queue $1, and its Kafka groups that have members and consume the queue. Locks nothing.
select q.tenant, q.name, array(
         select k.name from waggle.consumer_group g
         cross join lateral (select * from waggle.kafka_group k where k.tenant = q.tenant and k.name = g.name limit 1) k
         where g.queue_id = q.id and k.phase <> 'Empty')
from waggle.queue q where q.id = $1
