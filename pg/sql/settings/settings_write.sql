-- ConfigureGroup, under the group's lock. With key or message delivery, the new generation makes brokers reload the group and
-- retry its waiting pops.
with changed as (
  update waggle.consumer_group g
  set delivery = $2, max_in_flight = $3, rate_per_second = $4, paused = $5, topics = i.topics, filter = $7,
      generation = g.generation + (g.id < 0)::int
  from (select array(select jsonb_array_elements_text($6::text::jsonb)) as topics) i
  where g.id = $1 and (g.delivery, g.max_in_flight, g.rate_per_second, g.paused, g.topics, g.filter)
    is distinct from ($2::text, $3::int, $4::float8, $5::boolean, i.topics, $7::text)
  returning g.queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
