-- IsWaiting: whether the wait $3 of job $2 in queue $1 still lasts, as suspend.sql decides it. Locks nothing.
select exists (select from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = $3
                 and (s.state = 'waiting' and s.deadline > statement_timestamp()) is true)
