-- Repair: a purge before the step has left a time in the future, until which the SQS FIFO queue would find no duplicates.
-- The new version makes every broker read the options again.
-- scans queue: it runs only after the clock was set back, when any row may be affected
with ahead as materialized (
  select id from waggle.queue
  where case when jsonb_typeof(options -> 'sqsDedupSince') = 'number'
             then (options ->> 'sqsDedupSince')::numeric > extract(epoch from clock_timestamp()) * 1000000 end
), ended as (
  update waggle.queue
  set options = options || jsonb_build_object('sqsDedupSince', (extract(epoch from now()) * 1000000)::bigint), version = version + 1
  where id = any (array(
    select id from waggle.queue where id in (select id from ahead) order by id limit 1000 for no key update skip locked))
  returning id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from ended on conflict do nothing
)
select min($1::timestamptz) from ahead
