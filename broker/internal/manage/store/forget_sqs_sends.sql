-- ForgetSQSSends: raises sqsDedupSince in the options of queue $1 to the time $2, or to now if $2 is null or later. It is in Unix
-- microseconds. The new version makes every broker read it before it answers another send. Locks the queue's row.
with changed as (
  update waggle.queue
  set options = options || jsonb_build_object('sqsDedupSince', greatest(
        (options ->> 'sqsDedupSince')::bigint,
        (extract(epoch from least($2::timestamptz, clock_timestamp())) * 1000000)::bigint)),
      version = version + 1
  where id = $1
  returning version, id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select version from changed
