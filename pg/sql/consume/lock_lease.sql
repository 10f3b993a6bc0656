-- lockLease: locks the cursors that hold lease $1, among $2 and those of its row, in (partition, group) order.
select
from (
  select i.id
  from (select unnest($2::bigint[]) union select unnest(l.cursor_ids) from waggle.lease l where l.id = $1) as i (id)
  cross join lateral (
    select c.partition_id, c.group_id, c.lease from waggle.cursor c
    where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
  where c.lease = $1
  order by c.partition_id, c.group_id
) held
cross join lateral (
  select from waggle.cursor c where c.id >= held.id and c.id <= held.id order by c.id desc limit 1 for no key update
) c
