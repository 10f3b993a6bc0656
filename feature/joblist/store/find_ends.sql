-- FindEnds: for each partition in $1, the offset before which its segments precede the time $2, or have that time and a partition of
-- at most $3. A partition without such a segment has no row. Times do not fall within a partition, so the offset is found by halving.
-- Locks nothing.
with recursive ends as materialized (
  select p.id, b.before, l.base_offset as last, l.base_offset + l.count as next, l.created_at as last_at
  from unnest($1::bigint[]) as p (id)
  cross join lateral (
    select $2::timestamptz + case when p.id <= $3::bigint then interval '1 microsecond' else interval '0' end as before
  ) b
  cross join lateral (select s.base_offset, s.count, s.created_at from waggle.segment s
                      where s.partition_id = p.id order by s.base_offset desc limit 1) l
), halving as (
  select e.id, e.before, f.base_offset as low, e.last as high
  from ends e
  cross join lateral (select s.base_offset, s.created_at from waggle.segment s
                      where s.partition_id = e.id order by s.base_offset limit 1) f
  where e.last_at >= e.before and f.created_at < e.before
  union all
  select h.id, h.before, case when m.created_at < h.before then (h.low + h.high) / 2 else h.low end,
         case when m.created_at < h.before then h.high else m.base_offset end
  from halving h
  cross join lateral (
    select s.base_offset, s.created_at from waggle.segment s
    where s.partition_id = h.id and s.base_offset <= (h.low + h.high) / 2
    order by s.base_offset desc limit 1
  ) m
  where h.high - h.low > 1
)
select id, next from ends where last_at < before
union all
select id, min(high) from halving group by id
