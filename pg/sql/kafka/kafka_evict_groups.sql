-- SeekGroup, DeleteGroup, EmptyQueue, after kafka_turn.sql, and evictAllKafkaMembers: empties the Kafka groups $2 of tenant $1.
-- Locks their rows in name order, which waits for commits in progress.
with held as materialized (
  select g.name from waggle.kafka_group g where g.tenant = $1 and g.name = any ($2::text[]) order by g.name for update
)
update waggle.kafka_group g
set phase = 'Empty', generation = g.generation % 2147483647 + 1, protocol_type = '', protocol = '', leader = '', assigned = false,
    deadline = null, not_before = null, token = (random() * 9e15)::bigint + 1
from held h
where g.tenant = $1 and g.name = h.name
