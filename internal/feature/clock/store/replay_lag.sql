-- Repair: pending replays count towards their group's lag from the step.
with repaired as (
  update waggle.replay set replayed_at = $1::timestamptz
  where ctid = any (array(
    select ctid from waggle.replay where replayed_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.replay where replayed_at > clock_timestamp()
