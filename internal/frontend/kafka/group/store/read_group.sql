-- Load, Update: group $2 of tenant $1, once with each member, or once without. Metadata and assignments are left out.
-- The session of a member that is older than the server counts from the server's start, also on brokers that missed the restart.
select clock_timestamp(), g.token, g.check_at, g.phase, g.generation, g.protocol_type, g.protocol, g.leader, g.assigned, g.deadline,
       g.not_before, coalesce(m.id, ''), coalesce(m.instance_id, ''), coalesce(m.client_id, ''), coalesce(m.host, ''),
       coalesce(m.session_timeout, '0'), coalesce(m.rebalance_timeout, '0'), m.protocols, m.digest, coalesce(m.size, 0),
       m.pending is true, m.joined is true, m.synced is true,
       greatest(m.seen_at, case when m.created_at < pg_postmaster_start_time() then pg_postmaster_start_time() end)
from waggle.kafka_group g
left join waggle.kafka_member m on m.tenant = $1 and m.group_name = $2
where g.tenant = $1 and g.name = $2
order by m.created_at, m.id
