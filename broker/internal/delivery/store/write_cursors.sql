-- Change.Queue, under lock_cursors.sql: summarizes the open messages of group $1 in its cursors, as schema step 16 describes.
with input as materialized (
  select i.*, c.place
  from unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::int[], $6::int[], $7::timestamptz[])
    as i (partition_id, last_read, lowest_open, open, leased, lease_end)
  cross join lateral (
    select c.ctid as place from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= $1 and c.group_id <= $1
    order by c.group_id desc limit 1
  ) c
)
update waggle.cursor c
set committed = greatest(c.committed, case when i.open > 0 then i.lowest_open - 1 else greatest(c.attempt_offset, i.last_read) end),
    attempt_offset = greatest(c.attempt_offset, i.last_read),
    attempt = i.open,
    retry = i.leased,
    lease_expires_at = case when i.leased > 0 then greatest(c.lease_expires_at, i.lease_end) end
from input i
where c.ctid = i.place
