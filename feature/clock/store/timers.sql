-- Repair: makes timers with a delay due. Those for a named time have no stamp.
-- scans timer: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.timer
  set deliver_at = $1::timestamptz + (deliver_at - stamp), due_at = $1::timestamptz + (deliver_at - stamp), stamp = $1
  where ctid = any (array(
    select ctid from waggle.timer
    where stamp > clock_timestamp() + interval '2 seconds' and deliver_at > clock_timestamp()
      and due_at = deliver_at and updated_at > clock_timestamp()
      and $1::timestamptz + (deliver_at - stamp) <= now()
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (deliver_at - stamp)) from waggle.timer
where stamp > clock_timestamp() + interval '2 seconds' and deliver_at > clock_timestamp()
      and due_at = deliver_at and updated_at > clock_timestamp()
