-- FindGroup: locks nothing.
select g.id, g.registered_at is not null, g.start_mode, g.start_at, g.generation, g.conflation,
       g.delivery, g.max_in_flight, g.rate_per_second, g.paused,
       coalesce(nullif(to_jsonb(g.topics)::text, '[]'), ''), g.filter,
       g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
from waggle.consumer_group g
where g.queue_id = $1 and g.name = $2
