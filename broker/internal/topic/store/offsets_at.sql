-- OffsetsAt: the first retained offset of each partition $1 that was appended at or after $2, and its time. No row where
-- there is none. Locks nothing.
--
-- Times do not fall within a partition, so the segment is found by halving the offsets, as in seek_page.sql.
with recursive ends as materialized (
  select i.ord, i.partition_id, i.since, f.base_offset as first, f.created_at as first_at, l.base_offset as last
  from unnest($1::bigint[], $2::timestamptz[]) with ordinality as i (partition_id, since, ord)
  cross join lateral (select s.base_offset, s.created_at from waggle.segment s
                      where s.partition_id = i.partition_id order by s.base_offset limit 1) f
  cross join lateral (select s.base_offset, s.created_at from waggle.segment s
                      where s.partition_id = i.partition_id order by s.base_offset desc limit 1) l
  where l.created_at >= i.since
), halving as (
  select e.ord, e.partition_id, e.since, e.first as low, case when e.first_at >= e.since then e.first else e.last end as high
  from ends e
  union all
  select h.ord, h.partition_id, h.since, case when m.created_at < h.since then (h.low + h.high) / 2 else h.low end,
         case when m.created_at < h.since then h.high else m.base_offset end
  from halving h
  cross join lateral (
    select s.base_offset, s.created_at from waggle.segment s
    where s.partition_id = h.partition_id and s.base_offset <= (h.low + h.high) / 2
    order by s.base_offset desc limit 1
  ) m
  where h.high - h.low > 1
), found as (
  select h.ord, h.partition_id, min(h.high) as base_offset from halving h group by h.ord, h.partition_id
)
select f.ord::int - 1, r.first, s.created_at
from found f
cross join lateral (
  select greatest(f.base_offset, (select l.live_offset from waggle.log_start l where l.partition_id = f.partition_id)) as first
) r
cross join lateral (
  select s.base_offset, s.count, s.created_at from waggle.segment s
  where s.partition_id = f.partition_id and s.base_offset <= r.first order by s.base_offset desc limit 1
) s
where r.first < s.base_offset + s.count
