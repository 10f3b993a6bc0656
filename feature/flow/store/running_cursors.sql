-- RunningCursors: the $3 highest pairs of partition and group below ($2, $1) that have running jobs of flows. Locks nothing.
with recursive pairs as (
  select $1::bigint as group_id, $2::bigint as partition_id, false as found
  union all
  select j.group_id, j.partition_id, true
  from pairs p
  cross join lateral (
    select j.group_id, j.partition_id from waggle.flow_job j
    where j.state in ('running', 'replayed') and (j.partition_id, j.group_id) < (p.partition_id, p.group_id)
    order by j.partition_id desc, j.group_id desc, j.state desc, j.record_offset desc limit 1
  ) j
)
select group_id, partition_id from pairs where found limit $3::int
