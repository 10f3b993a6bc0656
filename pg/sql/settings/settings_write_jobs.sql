-- ConfigureGroup, under the group's lock: as settings_write.sql, for the settings of jobs.
with changed as (
  update waggle.consumer_group g
  set max_open = $2, fair = $3, max_in_flight_per_partition = $4, history_seconds = $5, generation = g.generation + (g.id < 0)::int
  where g.id = $1
  returning g.queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
