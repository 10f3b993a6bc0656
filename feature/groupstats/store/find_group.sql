-- FindGroup: group $3 of queue $2 of tenant $1, with the number of its connected workers. Locks nothing.
select q.id, g.name, now(), (
  select count(*) from (
    select w.digest from waggle.group_worker w where w.queue_id = q.id and w.group_name = $3 and w.expires_at > now()
    union
    select p.digest from waggle.idle_period p
    cross join lateral (select * from waggle.idle_run r where r.id = p.run limit 1) r
    where p.queue_id = q.id and p.group_name = $3 and p.until = 'infinity'
      and r.expires_at > now() and r.seen_at <= clock_timestamp()
  ) w)
from (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g
