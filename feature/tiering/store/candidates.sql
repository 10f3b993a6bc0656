-- Candidates: the first $3 segments of each of the partitions $1, from the offsets $2. Reads no body, and locks nothing.
select p.id, s.base_offset, s.next, s.bytes, now() - s.created_at, coalesce(s.next - 1 <= c.committed, false)
from unnest($1::bigint[], $2::bigint[]) as p (id, next)
cross join lateral (
  -- As in retention_empty.sql, a registered group without a cursor here has consumed nothing.
  select case when not exists (
           select from waggle.consumer_group g
           where g.queue_id = (select x.queue_id from waggle.partition x where x.id = p.id) and g.registered_at is not null
             and (select true from waggle.cursor k where k.partition_id = p.id and k.group_id = g.id) is null
         ) then min(c.committed) end as committed
  from waggle.cursor c where c.partition_id = p.id
) c
cross join lateral (
  select s.base_offset, s.base_offset + s.count as next, s.created_at,
         case when s.object_id is null then coalesce(octet_length(s.body), 0) else 0 end as bytes
  from waggle.segment s where s.partition_id = p.id and s.base_offset >= p.next order by s.base_offset limit $3::int
) s
order by p.id, s.base_offset
