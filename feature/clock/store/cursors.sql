-- Repair, under cursor_groups.sql: ends the leases and retry delays of partitions.
-- scans cursor: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.cursor set lease_expires_at = $1::timestamptz + (lease_expires_at - stamp), stamp = $1
  where ctid = any (array(
    select ctid from waggle.cursor
    where stamp > clock_timestamp() + interval '2 seconds' and lease_expires_at > stamp and lease is not null
      and $1::timestamptz + (lease_expires_at - stamp) <= now() and group_id = any ($2::bigint[])
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (lease_expires_at - stamp)) from waggle.cursor
where stamp > clock_timestamp() + interval '2 seconds' and lease_expires_at > stamp and lease is not null
