-- ScanReplayable: up to $8 dead letters of queue $1 and group $2 (null for all) that failed in [$4, $5) and follow ($6, $7), oldest
-- first. Errors come only with a search text $3, and payloads only without $10. The page ends early, but not before its first
-- row, where payloads and errors would exceed $9 bytes. Runs at any schema step. Locks nothing.
with oldest as materialized (
  (select d.id from waggle.dead_letter d
   where d.queue_id = $1 and $2::text is null
     and (d.failed_at, d.id) > (greatest($4::timestamptz, $6::timestamptz, '-infinity'), case when $6 < $4 then 0 else $7::bigint end)
     and d.failed_at < coalesce($5::timestamptz, 'infinity')
   order by d.failed_at, d.id limit $8)
  union all
  (select d.id from waggle.dead_letter d
   where d.queue_id = $1 and d.group_name = $2::text
     and (d.failed_at, d.id) > (greatest($4::timestamptz, $6::timestamptz, '-infinity'), case when $6 < $4 then 0 else $7::bigint end)
     and d.failed_at < coalesce($5::timestamptz, 'infinity')
   order by d.failed_at, d.id limit $8)
), sized as (
  select d.*, s.size, sum(s.size) over (order by d.failed_at, d.id) - s.size as before
  from oldest o
  cross join lateral (select * from waggle.dead_letter d where d.id between o.id and o.id order by d.id limit 1) d
  cross join lateral (select case when $10::boolean then 0 else octet_length(d.payload) end + coalesce(octet_length(d.error), 0) as size) s
)
select d.id, d.partition_id, d.group_name, d.record_offset, d.message_id, d.sealed, case when not $10 then d.payload end,
       d.failed_at, d.size, case when $3::bytea <> '' then d.error end,
       d.record_offset >= 0 and (
         select true from waggle.consumer_group g
         cross join lateral (
           select from waggle.cursor c where c.partition_id = d.partition_id and c.group_id between g.id and g.id
           order by c.group_id desc limit 1
         ) c
         where g.queue_id = d.queue_id and g.name = d.group_name) is true
from sized d
where d.before < $9
order by d.failed_at, d.id
