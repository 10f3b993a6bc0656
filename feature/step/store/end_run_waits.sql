-- EndRunWaits, under lock_app.sql: ends the waits $3 of the jobs $2 in queue $1 that still wait for the flows $4. They get the bodies
-- $5, which $6 says are encrypted, and which have $7 bytes as text. Each takes its place behind its job's last step. It returns the jobs.
with waits as materialized (
  select i.*, s.place
  from unnest($2::uuid[], $3::text[], $4::text[], $5::bytea[], $6::boolean[], $7::int[]) as i (job, name, flow, body, sealed, size)
  cross join lateral (
    select s.ctid as place, s.state, s.awaits from waggle.job_step s where s.queue_id = $1 and s.job = i.job and s.name = i.name limit 1
  ) s
  where s.state = 'waiting' and s.awaits = i.flow
), counted as (
  update waggle.stepped_job j set bytes = least(j.bytes + w.size, 1 << 30) -- as in end_wait.sql
  from (select (select n.ctid from waggle.stepped_job n where n.queue_id = $1 and n.job = w.job) as place, sum(w.size) as size
        from waits w group by w.job) w
  where j.ctid = w.place
)
update waggle.job_step s set state = 'completed', ended_at = statement_timestamp(), sealed = w.sealed, body = w.body,
  ordinal = greatest(s.ordinal, (select j.steps from waggle.stepped_job j where j.queue_id = $1 and j.job = s.job))
from waits w where s.ctid = w.place
returning s.job
