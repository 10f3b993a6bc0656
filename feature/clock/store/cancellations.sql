-- Repair: a cancellation in the future would hide a later job with the same ID. The step happened a little before $1,
-- when it was noticed.
-- scans cancelled_timer: it runs only after the clock was set back, when any row may be affected
with repaired as (
  update waggle.cancelled_timer set cancelled_at = $1::timestamptz - interval '5 seconds'
  where ctid = any (array(
    select ctid from waggle.cancelled_timer where cancelled_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.cancelled_timer where cancelled_at > clock_timestamp()
