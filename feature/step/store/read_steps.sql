-- Read: the steps of job $3 in queue $2 of tenant $1, in order, each after the queue's ID and the size of all bodies. Those are
-- null if that exceeds $4. A wait that has ended shares the ordinal of the step before it. The bodies of undos and of the mark are
-- empty. Locks nothing.
select q.id, coalesce(j.bytes, 0), s.name, s.kind, s.state, s.sealed,
       case when coalesce(j.bytes, 0) > $4::int then null when s.kind in ('undo', 'undoing') then '' else s.body end,
       s.started_at, s.ended_at, s.deadline, s.awaits
from (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
left join lateral (select j.bytes from waggle.stepped_job j where j.queue_id = q.id and j.job = $3 limit 1) j on true
cross join lateral (select * from waggle.job_step s where s.queue_id = q.id and s.job = $3 offset 0) s
order by s.ordinal, s.deadline is not null, s.ended_at, s.name
