-- AreWaiting: whether all the waits $3 of job $2 in queue $1 still last, as suspend.sql decides it. Locks nothing.
select count(*) = cardinality($3::text[])
from unnest($3::text[]) as i (name)
cross join lateral (select s.* from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = i.name limit 1) s
where s.state = 'waiting' and s.ended_at is null and s.deadline > statement_timestamp()
