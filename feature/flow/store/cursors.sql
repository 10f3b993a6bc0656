-- Cursors: up to $1 pairs of group and partition that have jobs of flows. These groups have negative IDs.
-- It finds each pair by its newest job, which is the last to expire. Locks nothing.
with recursive pairs as (
  select 0::bigint as group_id, 0::bigint as partition_id, false as found
  union all
  select j.group_id, j.partition_id, true
  from pairs p
  cross join lateral (
    select j.group_id, j.partition_id from waggle.flow_job j
    where j.group_id is not null and (j.group_id, j.partition_id) < (p.group_id, p.partition_id)
    order by j.group_id desc, j.partition_id desc, j.record_offset desc limit 1
  ) j
)
select group_id, partition_id from pairs where found limit $1::int
