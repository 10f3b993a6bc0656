-- Examination.CrowdedGroups: the groups with key or message delivery that have at least $1 open messages, the fullest first, at
-- most $2. Reads the cursors of these groups only, and runs before schema step 16. Locks nothing.
select q.tenant::text, q.name, g.name, sum(c.attempt)::bigint
from waggle.consumer_group g
join waggle.queue q on q.id = g.queue_id
join waggle.partition p on p.queue_id = g.queue_id
join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
where g.id < 0
group by q.id, g.id
having sum(c.attempt) >= $1
order by 4 desc, 2, 3
limit $2
