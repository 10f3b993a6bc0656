-- ConfigureGroup, after convert_renumber.sql: negates the ID of group $1. An update cannot set an identity column.
with old as (
  delete from waggle.consumer_group where id = $1 returning *
), changed as (
  insert into waggle.consumer_group (id, queue_id, name, registered_at, start_mode, start_at, generation, created_at, rate_tokens, rate_at)
  overriding system value
  select -o.id, o.queue_id, o.name, o.registered_at, o.start_mode, o.start_at, o.generation, o.created_at, o.rate_tokens, o.rate_at
  from old o
  returning id, queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select id from changed
