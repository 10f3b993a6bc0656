-- Lock, LockRate, PeekRate: the settings of group $1, and its queue's options if $2 is another version. Locks nothing.
-- Unless $3 is null, it finds the first new replay from ($3, $4) on. A bound in the future means that the clock was set back.
select clock_timestamp(), g.generation, g.delivery = 'key', g.paused, g.max_in_flight, g.rate_per_second, g.rate_tokens, g.rate_at,
       q.version, case when q.version <> $2::bigint then q.options end,
       r.id is not null, coalesce(r.due_at, statement_timestamp()), coalesce(r.id, 0)
from (select * from waggle.consumer_group g where g.id >= $1 and g.id <= $1 order by g.id desc limit 1) g
cross join lateral (select q.version, q.options from waggle.queue q where q.id = g.queue_id limit 1) q
left join lateral (
  select r.due_at, r.id from waggle.replay r
  where r.queue_id = g.queue_id and r.group_name = g.name and $3::timestamptz is not null
    and (r.due_at, r.id) >= (case when $3 <= statement_timestamp() then $3 else '-infinity' end, $4::bigint)
    and r.due_at < 'infinity' -- ends the scan before the open ones
  order by r.due_at, r.id limit 1
) r on true
