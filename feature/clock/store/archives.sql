-- Repair: ends the leases and retry delays of archives.
-- scans archive: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.archive set held_until = $1::timestamptz + (greatest(held_until, stamp) - stamp), stamp = $1
  where ctid = any (array(
    select ctid from waggle.archive
    where stamp > clock_timestamp() + interval '2 seconds' and held_until > stamp
      and $1::timestamptz + (greatest(held_until, stamp) - stamp) <= now()
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (greatest(held_until, stamp) - stamp)) from waggle.archive
where stamp > clock_timestamp() + interval '2 seconds' and held_until > stamp
