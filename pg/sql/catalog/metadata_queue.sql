-- EnableMetadata: moves queue $1 to record format $2, unless a downgrade from it is under way, and merges $3 into its options.
-- Locks the queue's row, after the gate's.
with changed as (
  update waggle.queue
  set write_format = greatest(write_format, $2::smallint), read_floor = greatest(read_floor, $2::smallint),
      options = options || $3::jsonb, version = version + 1
  where id = $1 and (read_floor < $2::smallint or write_format >= $2::smallint and not options @> $3::jsonb)
  returning id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select from changed
