-- MarkEncrypted: notes that queue $1 may hold encrypted segments. Locks the queue.
with changed as (
  update waggle.queue
  set options = options || '{"everEncrypted": true}', version = version + 1
  where id = $1 and not options @> '{"everEncrypted": true}'
  returning id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select from changed
