-- Claims the oldest due row of source $1 for $2 milliseconds. A row waits for the earlier rows of its aggregate. Taking over an
-- expired claim counts as a failed attempt. Commit this before processing the row. The join lets PostgreSQL look up the first row
-- of a blocked aggregate once, instead of once per row.
update "inbox"
set "state" = 'processing', "claim_token" = gen_random_uuid(), "claimed_at" = clock_timestamp(),
  "lease_expires_at" = clock_timestamp() + $2::bigint * interval '1 millisecond', "attempt" = "attempt" + ("state" = 'processing')::int
where "id" = (
  select m."id" from "inbox" m
  left join lateral (
    select h."id" from "inbox" h
    where m."aggregate_id" is not null and h."source" = $1 and h."aggregate_id" = m."aggregate_id" and h."state" in ('pending', 'processing')
    order by h."created_at", h."id" limit 1) head on true
  where m."source" = $1 and m."consumption" = 'pull' and m."state" in ('pending', 'processing')
    and case when m."state" = 'pending' then m."scheduled_at" else m."lease_expires_at" end <= clock_timestamp()
    and case when head."id" <> m."id" then false else not exists (
      select from "inbox" o
      where o."source" = m."source" and o."aggregate_id" = m."aggregate_id"
        and o."state" = 'processing' and o."lease_expires_at" > clock_timestamp()) end
  order by m."created_at", m."id" limit 1 for update of m skip locked)
returning "id"::text, "claim_token"::text, "idempotency_key", coalesce("aggregate_id", ''), coalesce("event_type", ''), "payload"::text, "headers"::text, "attempt"
