-- Commit, before commit_cursors.sql: locks the cursors of group $1 in the partitions ($2, $3), in partition order.
select
from (
  select p.id as partition_id, g.id as group_id
  from unnest($2::bigint[], $3::int[]) as i (queue_id, number)
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = i.queue_id and g.name = $1 limit 1) g
  cross join lateral (select p.id from waggle.partition p where p.queue_id = i.queue_id and p.name = i.number::text limit 1) p
  where g.id > 0
  order by p.id
) w
cross join lateral (
  select c.id from waggle.cursor c
  where c.partition_id = w.partition_id and c.group_id >= w.group_id and c.group_id <= w.group_id order by c.group_id desc limit 1
  for no key update
) c
