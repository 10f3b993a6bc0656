-- CountDeadLetters: how many dead letters each of the queues $1 has; queues without any are left out. Locks nothing.
-- The order selects dead_letter_count, the smallest index.
select q.id, d.letters
from unnest($1::bigint[]) as q (id)
cross join lateral (
  select count(*) as letters from (select d.partition_id from waggle.dead_letter d
                                   where d.queue_id = any (array[q.id]) order by d.queue_id, d.partition_id) d
) d
where d.letters > 0
