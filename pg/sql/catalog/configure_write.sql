-- Configure: writes the merged options under configure_lock.sql.
with changed as (
  update waggle.queue set options = $2, namespace = $3, task = $4, version = version + 1 where id = $1 returning version, id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select version from changed
