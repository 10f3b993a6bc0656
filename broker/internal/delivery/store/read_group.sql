-- Lock, LockRate, PeekRate: the settings of group $1, and its queue's options if $2 is another version. Locks nothing.
select clock_timestamp(), g.generation, g.delivery = 'key', g.paused, g.max_in_flight, g.rate_per_second, g.rate_tokens, g.rate_at,
       q.version, case when q.version <> $2::bigint then q.options end
from waggle.consumer_group g
cross join lateral (select q.version, q.options from waggle.queue q where q.id = g.queue_id limit 1) q
where g.id = $1
