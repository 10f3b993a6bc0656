-- DeadLettersByQueue: how many dead letters the queues of tenant $1 have. Queues without any are left out. Locks nothing.
-- $2 limits the queues; see grant.Inspectable.
-- The order selects dead_letter_count, the smallest index.
select q.name, d.letters
from waggle.queue q
cross join lateral (
  select count(*) as letters from (select d.partition_id from waggle.dead_letter d
                                   where d.queue_id = any (array[q.id]) order by d.queue_id, d.partition_id) d
) d
where q.tenant = $1 and d.letters > 0
  and ($2::text[] is null or q.name like any ($2))
order by q.name
