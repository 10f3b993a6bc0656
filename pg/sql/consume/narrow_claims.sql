-- NarrowClaims, under lock_lease.sql: rewrites the cursors $2 that still hold lease $1, and returns their IDs.
-- A cursor keeps the lease up to batch end $4, or loses it if that is -1. With $8 the lease is left as expired instead, so that the next
-- claim still learns of the expiry that this one found.
with held as materialized (
  select i.*, c.place
  from unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::int[], $7::boolean[], $8::boolean[])
    as i (id, committed, batch_end, attempt_offset, attempt, keep_retry, expired)
  cross join lateral (
    select c.ctid as place, c.lease, c.committed from waggle.cursor c
    where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
  where c.lease = $1 and (i.batch_end < 0 or c.committed <= i.committed)
)
update waggle.cursor c
set committed = greatest(c.committed, h.committed),
    batch_end = case when h.batch_end >= 0 then h.batch_end when h.expired then h.attempt_offset end,
    lease = case when h.batch_end >= 0 or h.expired then c.lease end,
    lease_expires_at = case when h.batch_end >= 0 then c.lease_expires_at when h.expired then now() - interval '1 second' end,
    attempt_offset = h.attempt_offset,
    attempt = h.attempt,
    retry = case when h.keep_retry then c.retry else 0 end
from held h where c.ctid = h.place
returning c.id
