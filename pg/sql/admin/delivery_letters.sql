-- DeliveryLetters: how many messages of queue $1 the group $2 gave up, in partition $3 and with the transaction ID $4 or message
-- ID $5 where given, counted up to a thousand, and the newest of them. Locks nothing.
-- No index orders a partition's dead letters by time. If it has over a thousand, the newest is found among those of the group.
with place as materialized (
  select p.id from waggle.partition p where p.queue_id = $1 and p.name = $3::text
), of_partition as materialized (
  select d.id, d.failed_at from waggle.dead_letter d
  where d.queue_id = $1 and d.partition_id = (select id from place) and d.group_name = $2 and $4::text is null limit 1000
), of_group as not materialized (
  select d.id, d.failed_at, d.transaction_id, d.message_id from waggle.dead_letter d
  where d.queue_id = $1 and d.group_name = $2 and ($3::text is null or d.partition_id = (select id from place))
), found as materialized (
  select id, failed_at from of_partition where $3::text is not null
  union
  (select id, failed_at from of_group where $4::text is null and ($3::text is null or (select count(*) from of_partition) = 1000)
   order by failed_at desc, id desc limit case when $3::text is null then 1000 else 1 end)
  union
  select id, failed_at from of_group where transaction_id = $4::text
  union
  select id, failed_at from of_group where message_id = $5::uuid
)
select least((select count(*) from found), 1000), coalesce((select p.name from waggle.partition p where p.id = d.partition_id), ''),
       d.transaction_id, d.error, d.retry_count, d.failed_at
from waggle.dead_letter d
where d.id = (select id from found order by failed_at desc, id desc limit 1)
