-- Clear, under lock.sql: ends the open transaction of $1. The leader's purge job deletes the records that are still staged.
with discarded as (
  insert into waggle.purge (partition_id)
  select p.stage from waggle.kafka_transaction_partition p
  where p.transaction_id = $1 and p.stage <> 0
    and (select true from waggle.segment s where s.partition_id = p.stage order by s.base_offset limit 1)
), offsets as (
  delete from waggle.kafka_transaction_offset o where o.transaction_id = $1
)
update waggle.kafka_transaction_partition p set added = false, stage = 0, records = 0, segments = 0, bytes = 0
where p.transaction_id = $1 and p.added
