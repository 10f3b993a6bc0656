-- GroupsAfter: up to $4 groups of tenant $1 that follow group $3 of queue $2, by queue and name. Reads the settings as
-- find_group.sql does. Locks nothing.
select p.queue, g.name, g.registered_at is not null, g.conflation,
       coalesce(s.row ->> 'delivery', 'partition'), coalesce((s.row ->> 'max_in_flight')::int, 0),
       coalesce((s.row ->> 'rate_per_second')::float8, 0), coalesce((s.row ->> 'paused')::boolean, false),
       coalesce(nullif(s.row ->> 'topics', '[]'), ''), coalesce(s.row ->> 'filter', ''),
       coalesce((s.row ->> 'max_open')::int, 0), coalesce((s.row ->> 'fair')::boolean, false),
       coalesce((s.row ->> 'max_in_flight_per_partition')::int, 0), coalesce((s.row ->> 'history_seconds')::int, 0)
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
cross join lateral (select to_jsonb(g) as row offset 0) s
order by p.queue, g.name
