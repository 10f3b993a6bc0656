-- ConfigureGroup, under the group's lock: as settings_write.sql, for the columns of schema step 23.
update waggle.consumer_group g
set max_open = $2, fair = $3, max_in_flight_per_partition = $4, history_seconds = $5, generation = g.generation + (g.id < 0)::int
where g.id = $1
