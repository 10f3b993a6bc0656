-- ReplayForGroups, under replay_lock_groups.sql: locks the cursors of queue $1 at (partition $2, group name $3), in (partition, group)
-- order, and returns those that exist.
select w.partition_id, w.name
from (
  select i.partition_id, i.name, g.id as group_id
  from (select distinct * from unnest($2::bigint[], $3::text[])) as i (partition_id, name)
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = $1 and g.name = i.name limit 1) g
  order by i.partition_id, g.id
) w
cross join lateral (
  select from waggle.cursor c where c.partition_id = w.partition_id and c.group_id between w.group_id and w.group_id
  order by c.group_id desc limit 1 for no key update
) c
