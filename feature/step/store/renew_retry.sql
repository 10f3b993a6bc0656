-- QueueInsert, under the group's lock: begins the pause $3 of job $2 in queue $1 again, for the interval $4. Its body is $5, which $6
-- says is encrypted.
update waggle.job_step
set state = 'waiting', started_at = statement_timestamp(), ended_at = null, deadline = statement_timestamp() + $4::interval,
    body = $5, sealed = $6
where queue_id = $1 and job = $2 and name = $3 and (kind = 'retry') is true
