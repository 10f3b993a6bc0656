-- EndSignalWaits, under lock_app.sql: for each queue $3 and signal $4 of app $2 in tenant $1, ends the waits of the jobs from $5 on: up to
-- $6 of them, with up to $7 bytes. A wait that the signal came too late for times out. Signals reach new waits for the interval $8.
-- Each wait takes its place behind its job's last step.
-- It returns the position of each pair that had waits, with its queue's ID, its jobs in order, whether it may have more, and its signal's
-- time. Each pair whose signal exists also gets a row without jobs.
with signals as materialized (
  select i.*, g.stored_at, g.sealed, g.body, g.size, greatest(least($6::int, $7::int / (g.size + 1)), 1) as batch
  from unnest($3::text[], $4::text[], $5::uuid[]) with ordinality as i (queue, name, first_job, ord)
  cross join lateral (select g.* from waggle.signal g where g.tenant = $1 and g.app = $2 and g.name = i.name limit 1) g
), waits as materialized (
  select g.ord, q.id as queue_id, s.place, s.job, g.stored_at, g.sealed, g.body, g.size, g.batch,
         g.stored_at <= s.deadline or statement_timestamp() < s.deadline as in_time
  from signals g
  cross join lateral (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = g.queue order by q.tenant limit 1) q
  cross join lateral (
    select s.ctid as place, s.job, s.deadline from waggle.job_step s
    where s.awaits = g.name and s.queue_id = q.id and s.job >= g.first_job and s.state = 'waiting'
      and (s.kind = 'signal' and g.stored_at > s.started_at - $8::interval) is true
    order by s.awaits, s.queue_id, s.job limit g.batch
  ) s
), ended as (
  update waggle.job_step s
  set state = case when w.in_time then 'completed' else 'timed_out' end, ended_at = statement_timestamp(),
      sealed = w.in_time and w.sealed, body = case when w.in_time then w.body else '' end,
      ordinal = greatest(s.ordinal, (select j.steps from waggle.stepped_job j where j.queue_id = w.queue_id and j.job = w.job))
  from waits w where s.ctid = w.place
), counted as (
  update waggle.stepped_job j set bytes = least(j.bytes + w.size, 1 << 30) -- as in end_wait.sql
  from (select (select n.ctid from waggle.stepped_job n where n.queue_id = w.queue_id and n.job = w.job) as place, sum(w.size) as size
        from waits w where w.in_time group by w.queue_id, w.job) w
  where j.ctid = w.place
)
select w.ord::int - 1, w.queue_id, array_agg(w.job order by w.job), count(*) = w.batch, w.stored_at
from waits w group by w.ord, w.queue_id, w.batch, w.stored_at
union all
select g.ord::int - 1, 0, '{}', false, g.stored_at from signals g
