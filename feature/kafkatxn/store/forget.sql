-- Forget, under lock.sql: deletes those of the IDs $1 that have been idle for $2.
with idle as (
  delete from waggle.kafka_transaction t
  where t.id = any ($1::uuid[]) and t.state <> 'Ongoing' and (t.changed_at < now() - $2::interval) is true
  returning t.id
)
delete from waggle.kafka_transaction_partition p where p.transaction_id = any (array(select id from idle))
