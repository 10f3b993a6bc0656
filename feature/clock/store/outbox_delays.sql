-- Repair: starts the delays of jobs in the built-in outbox again. Their header has the duration, which rows for a time that the
-- application has named lack. The relay looks for rows that have become due since its last poll, so the new time lies ahead.
-- scans outbox: it runs only after the clock was set back, when any row may be affected
with waiting as materialized (
  select o.ctid as place, d.delay
  from waggle.outbox o
  cross join lateral (
    select substring(o.headers::text from '"waggle-delay-ms": ?"(\d{1,11})"')::bigint * interval '1 millisecond' as delay
  ) d
  where o.scheduled_at > clock_timestamp() + d.delay + interval '2 seconds'
  limit 20000
), ended as (
  update waggle.outbox o set scheduled_at = now() + greatest(w.delay, interval '1 second')
  from waiting w
  cross join lateral (select from waggle.outbox l where l.ctid = w.place for no key update skip locked) l
  where o.ctid = w.place
)
select min($1::timestamptz) from waiting
