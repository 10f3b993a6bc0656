-- Load, under lock_group.sql: the app of group $1, with the name of the group's queue, if the app has had a limit. Locks nothing.
select a.id, a.tenant, a.name, q.name, a.secret_key, a.secret
from (select g.queue_id from waggle.consumer_group g where g.id = $1 limit 1) g
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
cross join lateral (select regexp_replace(q.name, '[.][^.]*$', '') as name offset 0) n
cross join lateral (
  select * from waggle.limit_app a where a.tenant = q.tenant and a.name between n.name and n.name order by a.name desc limit 1
) a
