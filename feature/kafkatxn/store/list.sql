-- List: up to $4 IDs of tenant $1 in the states $2, and of the producers $3 if there are any. Open and recent ones come first.
select t.name, t.producer, t.state
from waggle.kafka_transaction t
where t.state = any ($2::text[]) and t.tenant = $1 and (coalesce(cardinality($3::bigint[]), 0) = 0 or t.producer = any ($3))
order by t.state <> 'Ongoing', t.changed_at desc
limit $4::int
