-- UndoClaims, under the cursors' locks: give_back.sql, which also restores the highest delivered offsets $3.
with held as materialized (
  select c.place, i.repeated from unnest($2::bigint[], $3::bigint[]) as i (id, repeated)
  cross join lateral (
    select c.ctid as place, c.lease from waggle.cursor c
    where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
  where c.lease = $1
)
update waggle.cursor c
set lease = null, lease_expires_at = null, batch_end = null, attempt = greatest(c.attempt - 1, 0), attempt_offset = h.repeated
from held h where c.ctid = h.place
