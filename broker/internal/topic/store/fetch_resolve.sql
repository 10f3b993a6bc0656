-- FetchResolve: for each (queue, partition) of tenant $1 the ids that there are now. Locks nothing.
select i.ord::int - 1, q.id, p.id, q.options @> '{"everCompacted": true}'
from unnest($2::text[], $3::text[]) with ordinality as i (queue, partition, ord)
cross join lateral (select q.id, q.options from waggle.queue q where q.tenant = $1::uuid and q.name = i.queue limit 1) q
left join lateral (select p.id from waggle.partition p where p.queue_id = q.id and p.name = i.partition limit 1) p on true
