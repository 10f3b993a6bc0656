-- EndWaits: makes the rows due that were inserted without a delay before the clock was set back, and ends claims that last
-- longer than a relay's 10 s. A job whose header has its delay waits for that again. Skips locked rows.
-- Returns $1 if rows needed that, and otherwise null.
-- scans application_outbox: it runs only after the clock was set back, and reads the unsent rows
with waggle_waiting as materialized (
  select "id" as id, "sequence" as sequence, waggle_delay from "outbox" waggle_row
  cross join lateral (
    select substring("headers"::text from '"waggle-delay-ms": ?"(\d{1,11})"')::bigint * interval '1 millisecond' as waggle_delay
  ) waggle_job
  where "state" = 'pending' and "scheduled_at" > now() + interval '2 seconds'
        and "scheduled_at" between "created_at" - interval '1 minute' and "created_at" + interval '100 milliseconds'
        and "created_at" > now() + interval '2 seconds'
     or "state" = 'pending' and "scheduled_at" > clock_timestamp() + waggle_delay + interval '2 seconds'
     or "state" = 'processing' and "lease_expires_at" > clock_timestamp() + interval '11 seconds'
  limit 10000 for update of waggle_row skip locked
), waggle_ended as (
  -- The relay looks for rows that have become due since its last poll, so the new time lies just ahead.
  update "outbox" o
  set "scheduled_at" = case when o."state" = 'pending' then now() + greatest(w.waggle_delay, interval '1 second')
                            else o."scheduled_at" end,
      "lease_expires_at" = case when o."state" = 'pending' then o."lease_expires_at" else now() + interval '10 seconds' end
  from waggle_waiting w where o."id" = w.id and o."sequence" is not distinct from w.sequence
  returning 1
)
select min($1::timestamptz) from waggle_ended
