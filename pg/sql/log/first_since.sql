-- FirstSince: the base offset of the first segment of partition $1 that is at most $2 s old, none where all are older. Locks
-- nothing.
--
-- Times do not fall within a partition, so the segment is found by halving the offsets: high is a segment that is young
-- enough, all that begin at or below low are too old.
with recursive ends as materialized (
  select clock_timestamp() - make_interval(secs => $2::float8) as since,
         f.base_offset as first, f.created_at as first_at, l.base_offset as last, l.created_at as last_at
  from (select s.base_offset, s.created_at from waggle.segment s
        where s.partition_id = $1::bigint order by s.base_offset limit 1) f,
       (select s.base_offset, s.created_at from waggle.segment s
        where s.partition_id = $1::bigint order by s.base_offset desc limit 1) l
), halving as (
  select e.first as low, e.last as high from ends e where e.first_at < e.since and e.last_at >= e.since
  union all
  select case when m.created_at < e.since then (h.low + h.high) / 2 else h.low end,
         case when m.created_at < e.since then h.high else m.base_offset end
  from halving h
  cross join ends e
  cross join lateral (
    select s.base_offset, s.created_at from waggle.segment s
    where s.partition_id = $1::bigint and s.base_offset <= (h.low + h.high) / 2
    order by s.base_offset desc limit 1
  ) m
  where h.high - h.low > 1
)
select case when e.first_at >= e.since then e.first else (select min(h.high) from halving h) end
from ends e where e.last_at >= e.since
