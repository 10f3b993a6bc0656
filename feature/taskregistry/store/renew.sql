-- Renew: records that worker $3 is alive in the queues $2 of tenant $1, and locks its rows. Returns whether that is all there is to
-- do: each of those queues that exists has the worker, and for each of its tasks a row that is not orphaned and was registered in
-- the last $4 seconds.
with queues as materialized (
  select q.id from unnest($2::text[]) as i (name)
  cross join lateral (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
), renewed as (
  update waggle.task_worker w set seen_at = now()
  where w.queue_id = any (array(select id from queues)) and w.worker = $3
  returning w.queue_id, w.tasks
)
select count(*) > 0 and count(*) = (select count(*) from queues) and bool_and(cardinality(r.tasks) = (
  select count(*) from unnest(r.tasks) as n (name)
  cross join lateral (select * from waggle.task t where t.queue_id = r.queue_id and t.name = n.name limit 1) t
  where not t.orphaned and t.registered_at between now() - make_interval(secs => $4::float8) and clock_timestamp()))
from renewed r
