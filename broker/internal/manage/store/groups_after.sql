-- GroupsAfter: up to $4 groups of tenant $1 that follow group $3 of queue $2, by queue and name. Locks nothing.
select p.queue, g.name, g.registered_at is not null, g.conflation,
       g.delivery, g.max_in_flight, g.rate_per_second, g.paused,
       coalesce(nullif(to_jsonb(g.topics)::text, '[]'), ''), g.filter,
       g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
from (
  select q.name as queue, c.id
  from (
    -- The first queue may have no group left.
    select q.id, q.name from waggle.queue q
    where q.tenant = $1 and q.name >= $2 and q.name <> ''
      and (select true from waggle.consumer_group c where c.queue_id = q.id limit 1)
    order by q.name limit $4::bigint + 1
  ) q
  cross join lateral (
    select c.id, c.name from waggle.consumer_group c
    where c.queue_id = q.id and (q.name > $2 or c.name > $3) order by c.name limit $4
  ) c
  order by q.name, c.name
  limit $4
) p
cross join lateral (select * from waggle.consumer_group g where g.id = p.id limit 1) g
order by p.queue, g.name
