-- Find: flow $2 of tenant $1. Locks nothing.
select f.ref, f.tenant, f.created_at, f.ready_at, f.ended_at, f.bytes, f.stage, f.running, f.failed, f.continues, f.cancelled, f.id,
       f.name, f.owner, f.blocked, f.queues, f.stage_sizes, f.singles
from waggle.flow f where f.tenant = $1 and f.id = $2
