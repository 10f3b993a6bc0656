-- ReadBody: the body of the step $3 of job $2 in queue $1. Locks nothing.
select s.body from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = $3
