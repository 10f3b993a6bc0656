-- Tx.Delete, under lock_group.sql: deletes group $2 of tenant $1 and its pending members.
with members as (
  delete from waggle.kafka_member where tenant = $1 and group_name = $2
)
delete from waggle.kafka_group where tenant = $1 and name = $2
