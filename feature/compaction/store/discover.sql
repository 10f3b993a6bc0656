-- Discover: notes the heads of the indexed partitions among about $2 segments that were created at $1 or later. Returns
-- the time at which the next page begins, or null after the last. A page ends between two timestamps. The caller read the
-- safe point $3 before its first page, so nothing can still appear below it in the pages read so far.
with page as materialized (
  select (select s.created_at + interval '1 microsecond' from waggle.segment s
          where s.created_at >= $1::timestamptz order by s.created_at offset $2::int limit 1) as next
), written as materialized (
  select distinct s.partition_id + 0 as partition_id from waggle.segment s
  where s.created_at >= $1 and s.created_at < (select coalesce(next, 'infinity') from page)
), noted as (
  insert into waggle.compaction_partition as c (index_id, partition_id, head)
  select x.id, w.partition_id, n.head
  from written w
  cross join lateral (
    select x.id from waggle.compaction_index x
    where x.queue_id = (select p.queue_id from waggle.partition p where p.id = w.partition_id) limit 1
  ) x
  cross join lateral (
    select s.base_offset + s.count as head from waggle.segment s
    where x.id is not null and s.partition_id = w.partition_id order by s.base_offset desc limit 1
  ) n
  on conflict (index_id, partition_id) do update set head = excluded.head where c.head < excluded.head
)
update waggle.compaction_state
set discovered_until = greatest(discovered_until, least($3::timestamptz, (select next from page)))
returning (select next from page)
