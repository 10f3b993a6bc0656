-- DeadLettersByQueue: how many dead letters the queues of tenant $1 have. Queues without any are left out. Locks nothing.
-- $2 limits the queues; see grant.Inspectable.
select q.name, d.letters
from waggle.queue q
cross join lateral (select count(*) as letters from waggle.dead_letter d where d.queue_id = q.id) d
where q.tenant = $1 and d.letters > 0
  and ($2::text[] is null or q.name like any ($2))
order by q.name
