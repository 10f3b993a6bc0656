-- HaveRead: whether each group $1 has read partition $2 up to offset $3. With partition delivery it must have completed the
-- messages, because only a claim finds out when a lease ends. Runs at any schema step. Locks nothing.
select coalesce((
  select c.committed >= i.newest or i.group_id < 0 and c.attempt_offset >= i.newest from waggle.cursor c
  where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
  order by c.group_id desc limit 1), false)
from unnest($1::bigint[], $2::bigint[], $3::bigint[]) with ordinality as i (group_id, partition_id, newest, ord)
order by i.ord
