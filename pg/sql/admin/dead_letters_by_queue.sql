-- DeadLettersByQueue: how many dead letters the queues of tenant $1 have. Queues without any are left out. Locks nothing.
-- $2 limits the queues; see grant.Inspectable.
select q.name, count(*)
from waggle.queue q join waggle.dead_letter d on d.queue_id = q.id
where q.tenant = $1
  and ($2::text[] is null or q.name like any ($2))
group by q.name
order by q.name
