-- Repair, under open_message_groups.sql: ends the leases and retry delays of key and message delivery.
-- scans open_message: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.open_message set due_at = $1::timestamptz + (due_at - stamp), stamp = $1
  where ctid = any (array(
    select ctid from waggle.open_message
    where stamp > clock_timestamp() + interval '2 seconds' and due_at > stamp
      and $1::timestamptz + (due_at - stamp) <= now() and group_id = any ($2::bigint[])
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (due_at - stamp)) from waggle.open_message
where stamp > clock_timestamp() + interval '2 seconds' and due_at > stamp
