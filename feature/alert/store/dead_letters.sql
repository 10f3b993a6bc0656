-- DeadLetters: counts the next $2 dead letters after ID $1 by queue and group, with the highest ID of each count.
-- The queue's name is null if the queue has been deleted. Locks nothing.
with page as materialized (
  select d.id, d.queue_id, d.group_name from waggle.dead_letter d where d.id > $1::bigint order by d.id limit $2::int
), counts as (
  select p.queue_id, p.group_name, count(*) as letters, max(p.id) as last from page p group by 1, 2
)
select q.tenant, q.name, c.group_name, c.letters, c.last
from counts c
left join lateral (select q.tenant, q.name from waggle.queue q where q.id = c.queue_id limit 1) q on true
