-- FindGroups: find_group.sql for each pair of a queue in $1 and a name in $2, followed by its index. Locks nothing.
select g.id, g.registered_at is not null, g.start_mode, g.start_at, g.generation, g.conflation,
       g.delivery, g.max_in_flight, g.rate_per_second, g.paused,
       coalesce(nullif(to_jsonb(g.topics)::text, '[]'), ''), g.filter,
       g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds,
       i.ord::int - 1
from unnest($1::bigint[], $2::text[]) with ordinality as i (queue_id, name, ord)
cross join lateral (select * from waggle.consumer_group g where g.queue_id = i.queue_id and g.name = i.name limit 1) g
