-- ConfigureGroup: gives group $1 a new, positive ID. The new generation voids the isolation state of its cursors.
with changed as (
  update waggle.consumer_group set id = default, generation = generation + 1 where id = $1 returning id, queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select id from changed
