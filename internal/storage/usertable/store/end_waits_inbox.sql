-- EndWaits: ends the waits of source $2 that began before the clock was set back at $1. A claim or a retry delay ends once
-- its duration, counted from claimed_at, has passed since then. A new row without a delay is due at once.
-- Waits for locked rows. Returns the earliest end that it found, or null.
with waggle_waiting as materialized (
  select m."id" as id, d.due, $1::timestamptz + coalesce(d.due - m."claimed_at", '0') as ends
  from "inbox" m
  cross join lateral (select case when m."state" = 'pending' then m."scheduled_at" else m."lease_expires_at" end as due) d
  where m."source" = $2 and m."state" in ('pending', 'processing') and d.due > now() + interval '2 seconds'
    and case when m."claimed_at" is not null then m."claimed_at" > clock_timestamp() and d.due >= m."claimed_at"
             else m."created_at" > now() + interval '2 seconds'
                  and d.due between m."created_at" - interval '1 minute' and m."created_at" + interval '100 milliseconds' end
), waggle_ended as (
  update "inbox" m
  set "scheduled_at" = case when m."state" = 'pending' then now() else m."scheduled_at" end,
      "lease_expires_at" = case when m."state" = 'pending' then m."lease_expires_at" else now() end,
      "claimed_at" = m."claimed_at" + (now() - w.due)
  from (select * from waggle_waiting where ends <= now() limit 10000) w
  where m."id" = w.id and w.due = case m."state" when 'pending' then m."scheduled_at" when 'processing' then m."lease_expires_at" end
)
select min(ends) from waggle_waiting
