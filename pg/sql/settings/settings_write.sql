-- ConfigureGroup, under the group's lock. With key or message delivery, the new generation makes brokers reload the group and
-- retry its waiting pops.
update waggle.consumer_group
set delivery = $2, max_in_flight = $3, rate_per_second = $4, paused = $5, generation = generation + (id < 0)::int
where id = $1 and (delivery, max_in_flight, rate_per_second, paused) is distinct from ($2::text, $3::int, $4::float8, $5::boolean)
