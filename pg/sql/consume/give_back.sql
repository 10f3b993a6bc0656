-- GiveBack, under lock_lease.sql: ends lease $1 without charge, as if its cursors $2 had not been claimed.
with held as materialized (
  select c.place from unnest($2::bigint[]) as i (id)
  cross join lateral (
    select c.ctid as place, c.lease from waggle.cursor c
    where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
  where c.lease = $1
)
update waggle.cursor c
set lease = null, lease_expires_at = null, batch_end = null, attempt = greatest(c.attempt - 1, 0)
from held h where c.ctid = h.place
