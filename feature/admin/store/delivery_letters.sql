-- DeliveryLetters: how many messages of queue $1 the group $2 gave up, in partition $3 and with the transaction ID $4 or message
-- ID $5 where given, counted up to a thousand, and the newest of them. Locks nothing.
-- No index orders a partition's dead letters by time. If it has over a thousand, the newest is found among those of the group.
with place as materialized (
  select p.id from waggle.partition p where p.queue_id = $1 and p.name = $3::text
), of_partition as materialized (
  select d.id, d.failed_at from place p
  cross join lateral (
    select d.id, d.failed_at from waggle.dead_letter d
    where d.queue_id = any (array[$1::bigint]) and d.partition_id between p.id and p.id and d.group_name between $2 and $2
      and $4::text is null
    order by d.queue_id, d.partition_id limit 1000
  ) d
), of_message as materialized (
  select d.id, d.failed_at, d.partition_id, d.group_name from waggle.dead_letter d
  where $4::text is not null and (d.transaction_id = $4 or d.message_id = $5::uuid) and d.queue_id = $1
), found as materialized (
  select id, failed_at from of_partition
  union
  (select d.id, d.failed_at from waggle.dead_letter d
   where d.queue_id = $1 and d.group_name = $2 and $4::text is null and ($3::text is null or (select count(*) from of_partition) = 1000)
     and ($3::text is null or d.partition_id + 0 = (select id from place))
   order by d.failed_at desc, d.id desc limit case when $3::text is null then 1000 else 1 end)
  union
  select id, failed_at from of_message where group_name = $2 and ($3::text is null or partition_id = (select id from place))
)
select least((select count(*) from found), 1000), coalesce((select p.name from waggle.partition p where p.id = d.partition_id), ''),
       d.transaction_id, d.error, d.retry_count, d.failed_at
from (select id from found order by failed_at desc, id desc limit 1) n
cross join lateral (select * from waggle.dead_letter d where d.id between n.id and n.id order by d.id limit 1) d
