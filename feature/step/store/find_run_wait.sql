-- FindRunWait: the wait in tenant $1 for the flow with the ID $2, with its queue's name and options. Locks nothing.
select s.queue_id, q.name, q.options, s.job, s.name
from (select * from waggle.job_step s where s.awaits = $2 and s.state = 'waiting' and (s.kind = 'run') is true offset 0) s
cross join lateral (select q.tenant, q.name, q.options from waggle.queue q where q.id = s.queue_id limit 1) q
where q.tenant = $1
limit 1
