-- Repair: restarts the timeouts of open Kafka transactions.
with restarted as (
  update waggle.kafka_transaction set changed_at = clock_timestamp()
  where id = any (array(
    select id from waggle.kafka_transaction where state = 'Ongoing' and changed_at > clock_timestamp()
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.kafka_transaction where state = 'Ongoing' and changed_at > clock_timestamp()
