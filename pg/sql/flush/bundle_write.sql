-- Bundle: writes what was decided about cursors under the locks of bundle_cursors.sql. Cursors are read from the end of the index and
-- updated where they were found, as in flush_claim_each.sql.
with input as materialized (
  select i.*, c.place
  from unnest($1::bigint[], $2::bigint[], $3::boolean[], $4::int[]) as i (id, committed, release, retry)
  cross join lateral (
    select c.ctid as place from waggle.cursor c where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
)
update waggle.cursor c
set committed = i.committed,
    batch_end = case when i.release then null else c.batch_end end,
    lease = case when i.release then null else c.lease end,
    lease_expires_at = case when i.release then null
                            when c.lease = '00000000-0000-0000-0000-000000000000' and c.committed < i.committed then now() -- as in ack_write.sql
                            else c.lease_expires_at end,
    retry = i.retry
from input i
where c.ctid = i.place
