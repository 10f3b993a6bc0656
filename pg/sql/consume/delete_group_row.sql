-- DeleteGroup, last: the registration.
with changed as (
  delete from waggle.consumer_group where id = $1
  returning queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
