-- Probe: the open Kafka transactions.
select tenant, '', name, '{}'::text[], count(*) over ()
from waggle.kafka_transaction where state = 'Ongoing'
order by tenant, name limit $1::int
