-- ScanDeadLetters: up to $5 dead letters of the queues $1, of group $2 if given, that precede ($3, $4), newest first. The
-- page ends early, but not before its first row, where payloads and errors would exceed $6 bytes. Locks nothing.
with newest as materialized (
  select d.id, q.name as queue
  from waggle.queue q
  cross join lateral (
    (select d.id, d.failed_at from waggle.dead_letter d
     where d.queue_id = q.id and $2::text is null and (d.failed_at, d.id) < (coalesce($3::timestamptz, 'infinity'), $4::bigint)
     order by d.failed_at desc, d.id desc limit $5)
    union all
    (select d.id, d.failed_at from waggle.dead_letter d
     where d.queue_id = q.id and d.group_name = $2::text and (d.failed_at, d.id) < (coalesce($3::timestamptz, 'infinity'), $4::bigint)
     order by d.failed_at desc, d.id desc limit $5)
  ) d
  where q.id = any ($1::bigint[])
  order by d.failed_at desc, d.id desc limit $5
), sized as (
  select d.*, n.queue, sum(s.size) over (order by d.failed_at desc, d.id desc) - s.size as before
  from newest n
  cross join lateral (select * from waggle.dead_letter d where d.id between n.id and n.id order by d.id limit 1) d
  cross join lateral (select octet_length(d.payload) + coalesce(octet_length(d.error), 0) as size) s
)
select d.id, d.queue, coalesce(p.name, ''), d.partition_id, d.group_name, d.transaction_id, coalesce(d.producer_sub, ''),
       d.payload, d.error, d.retry_count, d.failed_at, d.queue_id, d.record_offset, d.sealed, d.pushed_at
from sized d
left join lateral (select p.name from waggle.partition p where p.id = d.partition_id limit 1) p on true
where d.before < $6
order by d.failed_at desc, d.id desc
