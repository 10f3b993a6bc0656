-- Lock, LockRate, PeekRate: the settings of group $1, and its queue's options if $2 is another version. Locks nothing.
select clock_timestamp(), g.generation, g.delivery = 'key', g.paused, g.max_in_flight, g.rate_per_second, g.rate_tokens, g.rate_at,
       q.version, case when q.version <> $2::bigint then q.options end,
       exists (select from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at is not null)
from (select * from waggle.consumer_group g where g.id >= $1 and g.id <= $1 order by g.id desc limit 1) g
cross join lateral (select q.version, q.options from waggle.queue q where q.id = g.queue_id limit 1) q
