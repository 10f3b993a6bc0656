-- PrepareQueue: moves queue $1 to record format $2, unless a downgrade from it is under way, and merges $3 into its options. It first
-- raises the record floor to that format.
-- Locks the gate's row, and then the queue's.
with raised as (
  update waggle.gate set record_floor = greatest(record_floor, $2::smallint) returning true
), changed as (
  update waggle.queue
  set write_format = greatest(write_format, $2::smallint), read_floor = greatest(read_floor, $2::smallint),
      options = options || $3::jsonb, version = version + 1
  where exists (select from raised)
    and id = $1 and (read_floor < $2::smallint or write_format >= $2::smallint and not options @> $3::jsonb)
  returning id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select from raised
