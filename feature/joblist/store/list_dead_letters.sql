-- ListDeadLetters: up to $5 dead letters of the group tasks in the queues $1 that follow the position ($2, $3, $4), newest message
-- first. The page ends early, but not before its first row, where payloads would exceed $6 bytes. The index dead_letter_job serves
-- it; without that, each page sorts the queues' dead letters. One that failed before $7 has no payload. Locks nothing.
with newest as materialized (
  select d.* from unnest($1::bigint[]) as q (id)
  cross join lateral (
    select d.id, d.pushed_at, d.partition_id, d.record_offset,
           case when d.failed_at >= $7::timestamptz then octet_length(d.payload) else 0 end as size
    from waggle.dead_letter d
    where d.queue_id = q.id and d.group_name = 'tasks' and d.retry_count >= 0 and d.record_offset + 0 >= 0
      and (d.pushed_at, d.partition_id, d.record_offset) < ($2::timestamptz, $3::bigint, $4::bigint)
    order by d.pushed_at desc, d.partition_id desc, d.record_offset desc limit $5::int
  ) d
  order by d.pushed_at desc, d.partition_id desc, d.record_offset desc limit $5::int
), sized as (
  select n.id, sum(n.size) over (order by n.pushed_at desc, n.partition_id desc, n.record_offset desc) - n.size as before
  from newest n
)
select d.queue_id, d.partition_id, d.record_offset, d.pushed_at, d.message_id,
       case when d.failed_at >= $7::timestamptz then d.payload end, d.sealed
from sized s
cross join lateral (select * from waggle.dead_letter d where d.id between s.id and s.id order by d.id limit 1) d
where s.before < $6::bigint
order by d.pushed_at desc, d.partition_id desc, d.record_offset desc
