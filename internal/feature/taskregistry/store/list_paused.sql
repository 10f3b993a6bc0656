-- ListPaused: up to $3 paused tasks of tenant $1, with the names of their queues. $2 limits the queues; see grant.Inspectable.
-- Locks nothing.
select q.name, t.name
from waggle.queue q
cross join lateral (select t.name from waggle.task t where t.queue_id = q.id and t.paused offset 0) t
where q.tenant = $1 and q.name ~ '\.(high|normal|low)$' and ($2::text[] is null or q.name like any ($2))
limit $3
