-- MarkQueue: merges $2 into the options of queue $1. Locks the queue's row.
with changed as (
  update waggle.queue set options = options || $2::jsonb, version = version + 1
  where id = $1 and not options @> $2::jsonb
  returning id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select from changed
