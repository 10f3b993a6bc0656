-- Lock, ReadPositions: where group $1 stands in partitions $2, with the segments that hold the next $4 records from offset $3 or
-- from its position, at most $5 of each partition. One row for each segment, and at least one for each partition. A segment
-- of up to $6 bytes comes with its body, unless the partition has more than $7 unread records. Locks nothing.
select i.ord::int - 1, p.id is not null, c.next is not null, coalesce(c.next, 0), a.start, coalesce(n.next, 0), n.created_at,
       coalesce(s.base_offset, 0), s.created_at, coalesce(s.count, 0), coalesce(s.size, 0),
       coalesce(/*tracked x.record_offset, tracked*/ -1::bigint),
       coalesce(s.format, 0::smallint), case when s.is_inline then s.ids end, case when s.is_inline then s.body end
from unnest($2::bigint[], $3::bigint[], $4::bigint[]) with ordinality as i (partition_id, first, records, ord)
left join lateral (select p.id from waggle.partition p where p.id = i.partition_id limit 1) p on true
left join lateral (
  select greatest(c.committed, c.attempt_offset) + 1 as next from waggle.cursor c
  where c.partition_id = i.partition_id and c.group_id >= $1 and c.group_id <= $1
  order by c.group_id desc limit 1
) c on true
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id limit 1) l on true
left join lateral (
  select s.base_offset + s.count as next, s.created_at from waggle.segment s
  where s.partition_id = i.partition_id order by s.base_offset desc limit 1
) n on true
cross join lateral (select coalesce(l.live_offset, 0) as start, greatest(c.next, l.live_offset, i.first) as first) a
/*tracked left join lateral (
  select x.record_offset from waggle.cancelled_message x
  where x.group_id = $1 and x.partition_id = i.partition_id and x.record_offset >= a.first
  order by x.record_offset limit 1
) x on true tracked*/
left join lateral (
  select s.base_offset, s.created_at, s.count, s.size, s.format, s.ids, s.body,
         s.size <= $6::int and n.next - a.first <= $7::int as is_inline
  from waggle.segment s
  where i.records > 0 and c.next is not null and a.first < n.next
    and s.partition_id = i.partition_id and s.base_offset < a.first + i.records and s.base_offset + s.count > a.first
    and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                   where b.partition_id = i.partition_id and b.base_offset <= a.first), 0)
  order by s.base_offset limit $5::int
) s on true
order by i.ord, s.base_offset
