-- Change.Queue, under lock_group.sql: locks the cursors of group $1 in partitions $2, which are sorted. Retention may be moving
-- them, so write_cursors.sql needs a later snapshot. Reading from the end of the index finds the newest version of a row first.
select c.id
from unnest($2::bigint[]) as i (partition_id)
cross join lateral (
  select c.id from waggle.cursor c
  where c.partition_id = i.partition_id and c.group_id >= $1 and c.group_id <= $1
  order by c.group_id desc limit 1
  for no key update
) c
