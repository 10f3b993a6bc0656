-- QueueUndoEnd, under lock_group.sql: gives the undo $3 of job $2 in queue $1 the state $4 and the body $5, which $6 says is encrypted. It
-- has run for $7.
update waggle.job_step
set state = $4::text, body = $5::bytea, sealed = $6::boolean, started_at = statement_timestamp() - $7::interval,
    ended_at = statement_timestamp()
where queue_id = $1 and job = $2 and name = $3
