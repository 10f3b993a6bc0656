-- Write: the live members of the Kafka groups ($1, $2), once for each topic that they subscribe to, up to $3 rows.
-- A subscription lists the topics, each after its length. Locks nothing.
select q.id, g.name, m.id, left(m.host, 200), left(m.client_id, 200), greatest(now() - m.seen_at, interval '0')
from unnest($1::uuid[], $2::text[]) as i (tenant, name)
join waggle.kafka_member m on m.tenant = i.tenant and m.group_name = i.name
join waggle.consumer_group g on g.name = i.name and g.id > 0
join waggle.queue q on q.id = g.queue_id and q.tenant = i.tenant
where q.options @> '{"kafka": true}' and not m.pending and m.seen_at + m.session_timeout > now()
  and position(int2send(octet_length(q.name)::smallint) || convert_to(q.name, 'UTF8') in m.metadata[1]) > 0
limit $3
