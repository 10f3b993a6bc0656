-- Discover: notes the quiet partitions of the queues $3 that have one of about $2 segments created at $1 or later. Returns
-- the time at which the next page begins, or null after the last. Locks progress rows.
with page as materialized (
  select (select s.created_at + interval '1 microsecond' from waggle.segment s
          where s.created_at >= $1::timestamptz order by s.created_at offset $2::int limit 1) as next
), written as materialized (
  select distinct s.partition_id + 0 as partition_id from waggle.segment s
  where s.created_at >= $1 and s.created_at < (select coalesce(next, 'infinity') from page)
), quiet as materialized (
  select w.partition_id, p.queue_id, coalesce(t.next_offset, 0) as next
  from written w
  cross join lateral (select p.queue_id from waggle.partition p where p.id = w.partition_id limit 1) p
  left join lateral (select * from waggle.tier_partition t where t.partition_id = w.partition_id limit 1) t on true
  where p.queue_id = any ($3::bigint[]) and t.waiting_since is null
), noted as (
  insert into waggle.tier_partition (partition_id, queue_id, waiting_since)
  select q.partition_id, q.queue_id, s.created_at
  from quiet q
  cross join lateral (
    select s.created_at from waggle.segment s
    where s.partition_id = q.partition_id and s.base_offset >= q.next order by s.base_offset limit 1
  ) s
  on conflict (partition_id) do update set waiting_since = excluded.waiting_since
)
select next from page
