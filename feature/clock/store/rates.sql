-- Repair: lets rate limits refill from the step on.
-- scans consumer_group: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.consumer_group set rate_at = $1
  where id = any (array(
    select id from waggle.consumer_group where rate_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.consumer_group where rate_at > clock_timestamp()
