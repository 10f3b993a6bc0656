-- Load, Update: group $2 of tenant $1, once with each member, or once without. Metadata and assignments are left out.
-- The session of a member that is older than the server counts from the server's start, also on brokers that missed the restart.
-- With $3, there is always a row, members have their subscriptions, and the first row has state.Group.Topics.
select clock_timestamp(), coalesce(g.token, 0), coalesce(g.check_at, now()), coalesce(g.phase, 'Empty'), coalesce(g.generation, 0),
       coalesce(g.protocol_type, ''), coalesce(g.protocol, ''), coalesce(g.leader, ''), g.assigned is true, g.deadline,
       g.not_before, coalesce(m.id, ''), coalesce(m.instance_id, ''), coalesce(m.client_id, ''), coalesce(m.host, ''),
       coalesce(m.session_timeout, '0'), coalesce(m.rebalance_timeout, '0'), m.protocols, m.digest, coalesce(m.size, 0),
       m.pending is true, m.joined is true, m.synced is true,
       greatest(m.seen_at, case when m.created_at < pg_postmaster_start_time() then pg_postmaster_start_time() end),
       case when $3::boolean then m.metadata[1] end,
       case when $3 and row_number() over (order by m.created_at, m.id) = 1 then array(
         select q.name from waggle.queue q
         cross join lateral (select o.id from waggle.consumer_group o where o.queue_id = q.id and o.name = $2 limit 1) o
         where q.tenant = $1 and q.options @> '{"kafka": true}' and o.id > 0
         order by (select true from waggle.partition p
                   cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = o.id limit 1) c
                   where p.queue_id = q.id and c.kafka_offset is not null limit 1) nulls last
         fetch first row with ties) end
from (select) always
left join (select * from waggle.kafka_group g where g.tenant = $1 and g.name = $2) g on true
left join waggle.kafka_member m on m.tenant = $1 and m.group_name = $2
where g.name is not null or $3
order by m.created_at, m.id
