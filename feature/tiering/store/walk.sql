-- Walk: refreshes the progress of $3 partitions of queue $1, from the name $2 on, and returns the name of the next one.
-- A partition starts again if a body that was left to retention is still there. Locks progress rows.
with page as materialized (
  select p.id, p.name from waggle.partition p where p.queue_id = $1::bigint and p.name >= $2::text order by p.name limit $3::int + 1
), progress as materialized (
  select p.id, t.next_offset as stored, t.waiting_since,
         case when t.skipped_to > coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0) then 0
              else coalesce(t.next_offset, 0) end as next
  from page p
  left join lateral (select * from waggle.tier_partition t where t.partition_id = p.id limit 1) t on true
), noted as (
  insert into waggle.tier_partition as t (partition_id, queue_id, next_offset, waiting_since)
  select p.id, $1, p.next, s.created_at
  from progress p
  cross join lateral (
    select s.created_at from waggle.segment s where s.partition_id = p.id and s.base_offset >= p.next order by s.base_offset limit 1
  ) s
  where (p.next, s.created_at) is distinct from (p.stored, p.waiting_since)
  on conflict (partition_id) do update
  set next_offset = excluded.next_offset, waiting_since = excluded.waiting_since, skipped_to = 0
)
select (select p.name from page p order by p.name offset $3 limit 1)
