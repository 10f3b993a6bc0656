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
  from waggle.queue q join waggle.consumer_group c on c.queue_id = q.id
  where q.tenant = $1 and q.name >= $2 and q.name <> '' and (q.name > $2 or c.name > $3)
  order by q.name, c.name
  limit $4
) p
join waggle.consumer_group g on g.id = p.id
cross join lateral (select to_jsonb(g) as row offset 0) s
order by p.queue, g.name
