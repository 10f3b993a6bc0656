-- FindGroups: find_group.sql for each pair of a queue in $1 and a name in $2, followed by its index. Locks nothing.
select g.id, g.registered_at is not null, g.start_mode, g.start_at, g.generation, g.conflation,
       coalesce(s.row ->> 'delivery', 'partition'), coalesce((s.row ->> 'max_in_flight')::int, 0),
       coalesce((s.row ->> 'rate_per_second')::float8, 0), coalesce((s.row ->> 'paused')::boolean, false),
       coalesce(nullif(s.row ->> 'topics', '[]'), ''), coalesce(s.row ->> 'filter', ''),
       coalesce((s.row ->> 'max_open')::int, 0), coalesce((s.row ->> 'fair')::boolean, false),
       coalesce((s.row ->> 'max_in_flight_per_partition')::int, 0), coalesce((s.row ->> 'history_seconds')::int, 0),
       i.ord::int - 1
from unnest($1::bigint[], $2::text[]) with ordinality as i (queue_id, name, ord)
cross join lateral (select * from waggle.consumer_group g where g.queue_id = i.queue_id and g.name = i.name limit 1) g
cross join lateral (select to_jsonb(g) as row offset 0) s
