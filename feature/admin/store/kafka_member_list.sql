-- KafkaMembers: the phase of Kafka group $3 of tenant $1, with up to $4 of its live members, oldest first. Each row has the number of
-- all of them. A group without any is one row with a null ID. No rows unless the group reads the topic $2. An assignment of more than
-- $5 bytes is left out. So are members that subscribe only to other topics; see kafka_evict_groups.sql. Locks nothing.
select k.phase, count(m.id) over (), m.id, coalesce(m.instance_id, ''), coalesce(m.client_id, ''), coalesce(m.host, ''), m.seen_at,
       case when octet_length(m.assignment) <= $5::int then m.assignment end,
       case when k.leader = '(broker)' then 'consumer' else 'classic' end
from waggle.kafka_group k
join waggle.queue q on q.tenant = k.tenant and q.name = $2 and q.options @> '{"kafka": true}'
join waggle.consumer_group g on g.queue_id = q.id and g.name = k.name
left join waggle.kafka_member m
  on m.tenant = k.tenant and m.group_name = k.name and not m.pending and m.seen_at + m.session_timeout > now()
  and (length(m.metadata[1]) > 6
       and position(int2send(octet_length(q.name)::smallint) || convert_to(q.name, 'UTF8') in m.metadata[1]) = 0) is not true
where k.tenant = $1 and k.name = $3
order by m.created_at, m.id
limit $4
