-- ListDeadLetters: the dead letters of tenant $1, newest first, of queue $2 and group $3 where given, limit $4, offset
-- $5. The page ends early, but not before its first row, where payloads and errors would exceed $6 bytes together; lengths
-- are read from pointers, the values only of rows that are returned. Locks nothing.
-- $7 limits the queues; see grant.Inspectable.
-- The page is chosen from the newest index entries of each queue.
with page as materialized (
  select d.id, q.name as queue
  from (select * from waggle.queue where name = $2::text
        union all select * from waggle.queue where $2::text is null) q
  cross join lateral (
    (select d.id, d.failed_at from waggle.dead_letter d
     where d.queue_id = q.id and $3::text is null
     order by d.failed_at desc, d.id desc limit least($4::bigint::numeric + $5::bigint, 1e18))
    union all
    (select d.id, d.failed_at from waggle.dead_letter d
     where d.queue_id = q.id and d.group_name = $3::text
     order by d.failed_at desc, d.id desc limit least($4::bigint::numeric + $5::bigint, 1e18))
  ) d
  where q.tenant = $1 and ($7::text[] is null or q.name like any ($7))
  order by d.failed_at desc, d.id desc limit $4 offset $5
), sized as (
  select d.*, page.queue, sum(s.size) over (order by d.failed_at desc, d.id desc) - s.size as before
  from page
  cross join lateral (select * from waggle.dead_letter d where d.id between page.id and page.id order by d.id limit 1) d
  cross join lateral (select octet_length(d.payload) + coalesce(octet_length(d.error), 0) as size) s
)
select d.id, d.queue, coalesce((select p.name from waggle.partition p where p.id = d.partition_id), ''), d.partition_id,
       d.group_name, d.transaction_id, coalesce(d.producer_sub, ''), d.payload, d.error, d.retry_count, d.failed_at, d.queue_id,
       d.record_offset, d.sealed, d.pushed_at
from sized d
where d.before < $6
order by d.failed_at desc, d.id desc
