-- Repair: lets the rate limits of tasks refill from the step on. Brokers correct the balances that they have cached.
-- scans task_rate: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.task_rate set taken_at = $1, full_at = $1::timestamptz + (full_at - taken_at)
  where ctid = any (array(
    select ctid from waggle.task_rate where taken_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.task_rate where taken_at > clock_timestamp()
