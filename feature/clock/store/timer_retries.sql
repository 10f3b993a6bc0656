-- Repair: ends the retry delays of timers that could not be fired. One that was tried early waits for its time again.
-- scans timer: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.timer set due_at = greatest($1::timestamptz + (due_at - updated_at), deliver_at), updated_at = $1
  where ctid = any (array(
    select ctid from waggle.timer
    where updated_at > clock_timestamp() + interval '2 seconds' and due_at > updated_at and last_error is not null and due_at > deliver_at
      and $1::timestamptz + (due_at - updated_at) <= now()
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (due_at - updated_at)) from waggle.timer
where updated_at > clock_timestamp() + interval '2 seconds' and due_at > updated_at and last_error is not null and due_at > deliver_at
