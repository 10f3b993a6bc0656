-- ListDeadLetters: the dead letters of tenant $1, newest first, of queue $2 and group $3 where given, limit $4, offset
-- $5. The page ends early, but not before its first row, where payloads and errors would exceed $6 bytes together; lengths
-- are read from pointers, the values only of rows that are returned. Locks nothing.
-- $7 limits the queues; see grant.Inspectable.
select id, queue, partition, partition_id, group_name, transaction_id, coalesce(producer_sub, ''), payload, error,
       retry_count, failed_at, queue_id, record_offset, sealed, pushed_at
from (
  select d.*, sum(size) over (order by failed_at desc, id desc) - size as before
  from (
    select d.*, octet_length(d.payload) + coalesce(octet_length(d.error), 0) as size, q.name as queue, coalesce(p.name, '') as partition
    from waggle.queue q
    join waggle.dead_letter d on d.queue_id = q.id
    left join waggle.partition p on p.id = d.partition_id
    where q.tenant = $1 and ($2::text is null or q.name = $2) and ($3::text is null or d.group_name = $3)
      and ($7::text[] is null or q.name like any ($7))
    order by d.failed_at desc, d.id desc
    limit $4 offset $5
  ) d
) d
where before < $6
order by failed_at desc, id desc
