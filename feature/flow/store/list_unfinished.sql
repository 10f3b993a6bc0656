-- List: as list.sql, for the flows that have not ended or have failed. Locks nothing.
select f.ref, f.tenant, f.created_at, f.ready_at, f.ended_at, f.bytes, f.stage, f.running, f.failed, f.continues, f.cancelled, f.id,
       f.name, f.owner, f.blocked, f.queues, f.stage_sizes, f.singles
from waggle.flow f
where f.tenant between $1 and $1 and f.ref < $2 and (f.ended_at is null or f.failed > 0 and not f.continues)
order by f.tenant desc, f.ref desc limit $3::int
