-- Members: the members of group $2 of tenant $1, with their metadata for protocol $3, and with their assignments if $4. Locks nothing.
select m.id, m.instance_id, m.client_id, m.host, coalesce(m.metadata[array_position(m.protocols, $3::text)], ''),
       coalesce(case when $4::boolean then m.assignment end, '')
from waggle.kafka_member m
where m.tenant = $1 and m.group_name = $2 and not m.pending
order by m.created_at, m.id
