-- Repair: lets the holds of limits count from the step. Brokers correct the holds that they have cached.
-- scans limit_override: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.limit_override set held_at = $1, held_until = $1::timestamptz + (held_until - held_at)
  where ctid = any (array(
    select ctid from waggle.limit_override where held_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.limit_override where held_at > clock_timestamp()
