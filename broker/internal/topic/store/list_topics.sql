-- ListTopics: up to $2 queues of tenant $1 whose names Kafka allows, the marked ones first. Locks nothing.
select q.id, q.name, q.options @> '{"kafka": true}' as marked,
  jsonb_strip_nulls(jsonb_build_object(
    'keyPartitions', q.options -> 'keyPartitions', 'kafkaReplicas', q.options -> 'kafkaReplicas'))
from waggle.queue q
where q.tenant = $1 and q.name ~ '^[A-Za-z0-9._-]+$' and length(q.name) <= 249 and q.name not in ('.', '..')
order by marked desc, q.name
limit $2
