-- ReplayForGroups, under replay_lock_groups.sql: locks the cursors of queue $1 at (partition $2, group name $3), in (partition, group)
-- order, and returns those that exist.
select c.partition_id, g.name
from (select distinct * from unnest($2::bigint[], $3::text[])) as i (partition_id, name)
join waggle.consumer_group g on g.queue_id = $1 and g.name = i.name
join waggle.cursor c on c.partition_id = i.partition_id and c.group_id = g.id
order by c.partition_id, c.group_id
for no key update of c
