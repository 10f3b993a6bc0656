-- Repair: makes the ticks of schedules due again that had not fired before the step. A tick is due when it is stored.
-- scans timer: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.timer set deliver_at = $1, due_at = $1
  where ctid = any (array(
    select ctid from waggle.timer
    where starts_with(timer_key, 'schedule:') and deliver_at <= created_at and due_at >= deliver_at
      and deliver_at > clock_timestamp() + interval '2 seconds'
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.timer
where starts_with(timer_key, 'schedule:') and deliver_at <= created_at and due_at >= deliver_at
  and deliver_at > clock_timestamp() + interval '2 seconds'
