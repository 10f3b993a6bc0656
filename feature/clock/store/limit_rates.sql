-- Repair: lets the rates of shared limits refill from the step on. Brokers correct the balances that they have cached.
-- scans limit_log: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.limit_log set taken_at = $1, full_at = $1::timestamptz + (full_at - taken_at)
  where ctid = any (array(
    select ctid from waggle.limit_log where taken_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.limit_log where taken_at > clock_timestamp()
