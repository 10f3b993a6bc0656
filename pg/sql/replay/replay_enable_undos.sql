-- EnableUndos: locks the group tasks of queue $1. The new generation makes every broker load the flags before its next write.
with changed as (
  update waggle.consumer_group set undoes = true, suspends = true, generation = generation + 1
  where queue_id = $1 and name = 'tasks' and not undoes
  returning queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
