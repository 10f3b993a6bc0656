-- KafkaMemberships: the phase and protocol of Kafka group $2 of tenant $1 and its number of live members, for each topic
-- in which it has a row. No rows if it has no such members. Locks nothing.
with live as materialized (
  select count(*) as members from waggle.kafka_member m
  where m.tenant = $1 and m.group_name = $2 and not m.pending and m.seen_at + m.session_timeout > now()
)
select q.name, k.phase, l.members, case when k.leader = '(broker)' then 'consumer' else 'classic' end
from live l, waggle.kafka_group k
join waggle.queue q on q.tenant = k.tenant and q.options @> '{"kafka": true}'
join waggle.consumer_group g on g.queue_id = q.id and g.name = k.name
where k.tenant = $1 and k.name = $2 and l.members > 0
