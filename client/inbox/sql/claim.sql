-- Claims a due row of source $1 for $2 milliseconds. A row waits for the earlier rows of its aggregate. Taking over an
-- expired claim counts as a failed attempt. Commit this before processing the row.
--
-- The oldest row that may run is normally among the 64 oldest due rows. If all of those are blocked, the statement
-- jumps from one aggregate to the next in the index, so it does not read the rows that wait. PostgreSQL evaluates each
-- WITH query only as far as the last LIMIT needs it.
--
-- If the table has the optional index on the due time and fewer than 64 rows are due, they come from that index, so an
-- idle worker does not read the rows that wait for a retry.
--
-- Two forms keep the plan on the indexes, whatever the statistics say. Aggregates are compared by range, because with =
-- the planner reads the whole table when one aggregate has most of the rows. "limit (select null::int)" limits nothing,
-- but keeps it from sorting a backlog that it takes to be small.
with recursive waggle_open as not materialized (
  select m."id" as id, m."aggregate_id" as aggregate, m."created_at" as created, m."consumption" = 'pull' as pulled,
    case when m."state" = 'pending' then m."scheduled_at" else m."lease_expires_at" end as due
  from "inbox" m
  where m."source" = $1 and m."state" in ('pending', 'processing')
),
waggle_by_time as materialized (
  select id, aggregate, created from (
    select * from waggle_open where due <= (select clock_timestamp()) order by due limit (select null::int)) r
  where pulled limit 64
),
waggle_way as materialized (
  select case
    when exists (
      select from pg_index
      where indrelid = (select typrelid from pg_type where oid = pg_typeof(null::"inbox")) and indisvalid
        and pg_get_expr(indexprs, indrelid) like '%CASE%WHEN%''pending''%')
    then (select count(*) from waggle_by_time) < 64
    else false end as by_time
),
waggle_oldest as (
  (select id, aggregate from waggle_by_time where (select by_time from waggle_way) order by created, id)
  union all
  (select id, aggregate from (select * from waggle_open order by created, id limit (select null::int)) r
   where not (select by_time from waggle_way) and pulled and due <= clock_timestamp() limit 64)
),
-- The aggregates that have a due row.
waggle_aggregates as (
  (select aggregate from (
     select * from waggle_open where aggregate is not null order by aggregate, created limit (select null::int)) r
   where due <= clock_timestamp() limit 1)
  union all
  select n.aggregate from waggle_aggregates a, lateral (
    select aggregate from (
      select * from waggle_open where aggregate > a.aggregate order by aggregate, created limit (select null::int)) r
    where due <= clock_timestamp() limit 1) n
),
-- Due rows that no earlier row blocks.
waggle_further as (
  (select head.id, head.created from waggle_aggregates a, lateral (
     select * from waggle_open
     where aggregate = a.aggregate
       and created = (select created from waggle_open where aggregate >= a.aggregate order by aggregate, created limit 1)
     order by id limit 1) head
   where head.pulled and head.due <= clock_timestamp() limit 32)
  union all
  (select id, created from (
     select * from waggle_open where aggregate is null order by aggregate, created limit (select null::int)) r
   where pulled and due <= clock_timestamp() limit 32)
),
waggle_candidates as (
  select o.id from waggle_oldest o
  where o.aggregate is null or o.id = (
    select id from waggle_open
    where aggregate = o.aggregate
      and created = (select created from waggle_open where aggregate >= o.aggregate order by aggregate, created limit 1)
    order by id limit 1)
  union all
  (select id from waggle_further where (select count(*) from waggle_oldest) = 64 order by created, id)
)
-- To maintain updated_at in a table that has it, delete the three characters that begin its line.
update "inbox" set
  --+ "updated_at" = clock_timestamp(),
  "state" = 'processing', "claim_token" = gen_random_uuid(), "claimed_at" = clock_timestamp(),
  "lease_expires_at" = clock_timestamp() + $2::bigint * interval '1 millisecond',
  "attempt" = "attempt" + ("state" = 'processing')::int
where "id" = (
  select free.id from waggle_candidates c, lateral (
    select m."id" as id from "inbox" m
    where m."id" = c.id
      -- Evaluated again if another worker has claimed the row in the meantime.
      and case m."state" when 'pending' then m."scheduled_at" when 'processing' then m."lease_expires_at" end
        <= clock_timestamp()
      and (select true from "inbox" o
           where o."source" = $1 and o."aggregate_id" between m."aggregate_id" and m."aggregate_id"
             and o."state" = 'processing' and o."lease_expires_at" > clock_timestamp() limit 1) is null
    for update of m skip locked) free
  limit 1)
returning "id"::text, "claim_token"::text, "idempotency_key"::text, coalesce("aggregate_id"::text, ''),
  coalesce("event_type"::text, ''), coalesce("payload"::text, 'null'), coalesce("headers"::text, '{}'), "attempt"
