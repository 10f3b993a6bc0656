-- ReadMail: the messages to the jobs $2 in queue $1, job by job and in order. Locks nothing.
select m.job, m.id, m.topic, m.stored_at, m.sealed, m.body
from unnest($2::uuid[]) as i (job)
cross join lateral (select * from waggle.job_message m where m.queue_id = $1 and m.job = i.job offset 0) m
order by m.job, m.number
