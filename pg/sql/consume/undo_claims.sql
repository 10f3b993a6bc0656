-- UndoClaims: give_back.sql, which also restores the highest delivered offsets $3. Locks cursors in (partition, group) order.
with held as materialized (
  select c.id, i.repeated from unnest($2::bigint[], $3::bigint[]) as i (id, repeated)
  join waggle.cursor c on c.id = i.id and c.lease = $1
  order by c.partition_id, c.group_id for no key update of c
)
update waggle.cursor c
set lease = null, lease_expires_at = null, batch_end = null, attempt = greatest(c.attempt - 1, 0), attempt_offset = h.repeated
from held h where c.id = h.id
