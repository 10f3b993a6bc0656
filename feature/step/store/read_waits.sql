-- ReadWaits: the waits $4 of job $3 in queue $2 of tenant $1, in the order in which they have ended or will. Each comes with whether
-- it is over, whether its flow exists, and the time until its deadline. Locks nothing.
select i.name, s.ended_at is not null or s.deadline <= statement_timestamp(),
       s.kind = 'run' and (select true from waggle.flow f where f.id = s.awaits and f.tenant = $1 limit 1) is true,
       s.deadline - statement_timestamp()
from (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join unnest($4::text[]) with ordinality as i (name, ord)
cross join lateral (
  select s.kind, s.awaits, s.ended_at, s.deadline from waggle.job_step s where s.queue_id = q.id and s.job = $3 and s.name = i.name limit 1
) s
where s.deadline is not null
order by least(s.ended_at, s.deadline), i.ord
