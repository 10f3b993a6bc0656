-- HaveSteps: whether each job $3 of the queue $2 of tenant $1 has steps, in that order. Locks nothing.
select (select true from waggle.stepped_job j where j.queue_id = q.id and j.job = i.job) is true
from unnest($2::text[], $3::uuid[]) with ordinality as i (queue, job, ord)
left join lateral (
  select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.queue order by q.tenant limit 1
) q on true
order by i.ord
