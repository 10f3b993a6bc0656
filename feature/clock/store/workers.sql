-- Repair: ends the connections of workers that were last seen before the step. Brokers record the live ones again.
-- scans group_worker: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.group_worker set since = least(since, $1::timestamptz), seen_at = $1, expires_at = $1
  where ctid = any (array(
    select ctid from waggle.group_worker where seen_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.group_worker where seen_at > clock_timestamp()
