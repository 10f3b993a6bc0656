-- Ready: the first $2 flows that were last blocked from $1 on. Locks nothing.
select f.ref, f.tenant, f.created_at, f.ready_at, f.ended_at, f.bytes, f.stage, f.running, f.failed, f.continues, f.cancelled, f.id,
       f.name, f.owner, f.blocked, f.queues, f.stage_sizes, f.singles
from waggle.flow f where f.ready_at >= $1 and f.blocked <> '' order by f.ready_at limit $2::int
