-- DeliveryLetters: how many messages of queue $1 the group $2 gave up, in partition $3 and with the transaction or message
-- id $4 where given, counted up to a thousand, and the newest of them. Locks nothing.
select count(*) over (), coalesce(p.name, ''), d.transaction_id, d.error, d.retry_count, d.failed_at
from (
  select d.* from waggle.dead_letter d
  where d.queue_id = $1 and d.group_name = $2 and ($4::text is null or d.transaction_id = $4 or d.message_id::text = $4)
    and ($3::text is null or d.partition_id in (select p.id from waggle.partition p where p.queue_id = $1 and p.name = $3))
  order by d.failed_at desc, d.id desc limit 1000
) d
left join waggle.partition p on p.id = d.partition_id
order by d.failed_at desc, d.id desc limit 1
