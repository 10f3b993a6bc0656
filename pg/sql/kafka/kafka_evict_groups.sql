-- SeekGroup, DeleteGroup, EmptyQueue, after kafka_turn.sql, and evictAllKafkaMembers: empties the Kafka groups $2 of tenant $1.
-- Locks their rows in name order, which waits for commits in progress.
--
-- Unless the queue name $3 is null, a group is spared if all its members subscribe only to other topics: it may be another team's.
-- A subscription has six bytes and then the topics, each after its length.
--
-- A failover ($3 is null) may have lost generations, and members of the consumer protocol keep their IDs, so it skips many.
with held as materialized (
  select g.tenant, g.name
  from (select distinct name collate "C" from unnest($2::text[]) as i (name) order by 1) i
  cross join lateral (
    select g.tenant, g.name from waggle.kafka_group g where g.tenant = $1 and g.name = i.name
      and (select bool_and((length(m.metadata[1]) > 6 and position(
                    int2send(least(octet_length($3::text), 250)::smallint) || convert_to($3, 'UTF8') in m.metadata[1]) = 0) is true)
           from waggle.kafka_member m where m.tenant = g.tenant and m.group_name = g.name and not m.pending) is not true
    for update
  ) g
)
update waggle.kafka_group g
set phase = 'Empty', protocol_type = '', protocol = '', leader = '', assigned = false,
    deadline = null, not_before = null, token = (random() * 9e15)::bigint + 1,
    generation = (g.generation::bigint + case when $3::text is null then 65535 else 0 end) % 2147483647 + 1
from held h
where g.tenant = any (array[h.tenant]) and g.name = h.name
