-- FindGroup: locks nothing. The settings are read through JSON, because their columns do not exist before step 16.
select g.id, g.registered_at is not null, g.start_mode, g.start_at, g.generation, g.conflation,
       coalesce(s.row ->> 'delivery', 'partition'), coalesce((s.row ->> 'max_in_flight')::int, 0),
       coalesce((s.row ->> 'rate_per_second')::float8, 0), coalesce((s.row ->> 'paused')::boolean, false),
       coalesce(nullif(s.row ->> 'topics', '[]'), ''), coalesce(s.row ->> 'filter', ''),
       coalesce((s.row ->> 'max_open')::int, 0), coalesce((s.row ->> 'fair')::boolean, false),
       coalesce((s.row ->> 'max_in_flight_per_partition')::int, 0), coalesce((s.row ->> 'history_seconds')::int, 0)
from waggle.consumer_group g
cross join lateral (select to_jsonb(g) as row offset 0) s
where g.queue_id = $1 and g.name = $2
