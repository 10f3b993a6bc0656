-- ReadLogs: what log_ends.sql returns for the partitions (queue $2, name $3) of tenant $1, and from the same snapshot their
-- segments with a body from offset $4 on. One row for each segment, and at least one for each partition of a queue that
-- exists. Locks nothing.
--
-- A partition gets up to $8 segments, until it has $5 bytes. A segment that begins before the offset is not counted,
-- because little of it may be left. Partitions are served in order until together they have $9 bytes; one that comes too
-- late has a segment whose "fits" is false. Segments that begin in the cached range from $6 to $7 come without a body.
select w.ord::int - 1, w.queue_id, w.compacted, w.partition_id, w.start, w.next, w.base_offset is not null, w.fits,
       coalesce(w.base_offset, 0), coalesce(w.created_at, 'epoch'), coalesce(w.count, 0), coalesce(w.format, 0::smallint),
       case when w.fits and not w.cached then w.ids end, case when w.fits and not w.cached then w.body end
from (
  select i.ord, q.id as queue_id, q.compacted, coalesce(p.id, 0) as partition_id, coalesce(l.live_offset, 0) as start,
         coalesce(n.next, 0) as next, s.base_offset, s.created_at, s.count, s.format, s.ids, s.body, s.position,
         s.base_offset >= i.cached_from and s.base_offset < i.cached_to as cached,
         coalesce(sum(s.size) over (order by i.ord, s.base_offset rows unbounded preceding) - s.size < $9::bigint, false) as fits
  from unnest($2::text[], $3::text[], $4::bigint[], $5::bigint[], $6::bigint[], $7::bigint[])
    with ordinality as i (queue, partition, first, bytes, cached_from, cached_to, ord)
  cross join lateral (
    select q.id, q.options @> '{"everCompacted": true}' as compacted from waggle.queue q
    where q.tenant = any (array[$1::uuid]) and q.name = i.queue order by q.tenant limit 1
  ) q
  left join lateral (select p.id from waggle.partition p where p.queue_id = q.id and p.name = i.partition limit 1) p on true
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  left join lateral (
    select s.base_offset + s.count as next from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
  ) n on true
  left join lateral (
    select s.*, row_number() over run as position,
           sum(case when s.base_offset >= i.first then s.size else 0 end) over run
             - case when s.base_offset >= i.first then s.size else 0 end as before
    from (
      select s.base_offset, s.created_at, s.count, s.size, s.format, s.ids, s.body from waggle.segment s
      where i.first >= coalesce(l.live_offset, 0) and i.first < n.next and s.partition_id = p.id
        and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                       where b.partition_id = p.id and b.base_offset <= i.first), 0)
        and s.base_offset + s.count > i.first and s.body is not null
      order by s.base_offset limit $8::int
    ) s
    window run as (order by s.base_offset rows unbounded preceding)
  ) s on s.before < i.bytes
) w
where w.fits or coalesce(w.position, 1) = 1
order by w.ord, w.base_offset
