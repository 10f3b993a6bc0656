-- ReadStepsOf: the steps of the jobs $2 in queue $1, job by job. Locks nothing.
select s.ordinal, s.job, s.name, s.kind, s.state, s.sealed, s.body, s.started_at, s.ended_at, s.deadline, s.awaits
from unnest($2::uuid[]) as i (job)
cross join lateral (select * from waggle.job_step s where s.queue_id = $1 and s.job = i.job offset 0) s
order by s.job, s.name
