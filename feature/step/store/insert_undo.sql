-- QueueInsert, under the group's lock: gives the step $3 of job $2 in queue $1 an undo, whose name has the prefix $4, unless the job has the
-- mark $5. A completed undo is left from before a replay.
insert into waggle.job_step as u (queue_id, job, name, ordinal, kind, state, sealed, body, started_at)
select $1, $2, $4::text || s.name, s.ordinal, 'undo', 'waiting', false, '', statement_timestamp()
from (select s.name, s.kind, s.ordinal from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = $3 limit 1) s
where s.kind = 'step' and (select true from waggle.job_step m where m.queue_id = $1 and m.job = $2 and m.name = $5::text) is null
on conflict (queue_id, job, name) do update set ordinal = excluded.ordinal, state = 'waiting', ended_at = null where u.state = 'completed'
