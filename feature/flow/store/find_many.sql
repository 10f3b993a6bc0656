-- FindMany: the flows of tenant $1 with the IDs $2, in that order. Locks nothing.
select f.ref, f.tenant, f.created_at, f.ready_at, f.ended_at, f.bytes, f.stage, f.running, f.failed, f.continues, f.cancelled, f.id,
       f.name, f.owner, f.blocked, f.queues, f.stage_sizes, f.singles
from unnest($2::text[]) with ordinality as i (id, ord)
cross join lateral (select * from waggle.flow f where f.tenant = $1 and f.id = i.id limit 1) f
order by i.ord
