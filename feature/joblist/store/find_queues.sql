-- FindQueues: the queues named $2 of tenant $1, each with its group $3. A name without a queue has the ID 0, because it can have
-- timers. Locks nothing.
select n.name, coalesce(q.id, 0), coalesce(g.id, 0), coalesce(g.delivery, 'unset')
from unnest($2::text[]) as n (name)
left join lateral (
  select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = n.name order by q.tenant limit 1
) q on true
left join lateral (select g.id, g.delivery from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g on true
