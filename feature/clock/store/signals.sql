-- Repair: a signal from the future would be kept for longer, and count as later than a deadline that has passed. The step happened a
-- little before $1, when it was noticed. A pending one is left until its waits have ended, because their poll does not look back.
-- scans signal: it runs only after the clock was set back, when any row may be affected
with repaired as (
  update waggle.signal set stored_at = $1::timestamptz - interval '5 seconds'
  where ctid = any (array(
    select ctid from waggle.signal where stored_at > clock_timestamp() and pending is false limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.signal where stored_at > clock_timestamp()
