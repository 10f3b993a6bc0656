-- Records: where the next $3 segments of partitions $1 end, behind offset $2 of the first one, and the first $5 among them that have a later
-- format than $4. No row when there are none at all. Most of a long log may be in the right format already: each partition is read by
-- its index from its place on, because a condition on both columns would read all that lies before it. Locks nothing.
with page as materialized (
  select p.n, p.id, s.base_offset, s.format
  from unnest($1::bigint[]) with ordinality as p (id, n)
  cross join lateral (
    select s.base_offset, s.format from waggle.segment s
    where s.partition_id = p.id and s.base_offset > case when p.n = 1 then $2::bigint else -1 end
    order by s.base_offset limit $3::int
  ) s
  order by p.n, s.base_offset limit $3::int
), later as materialized (
  select g.n, g.id, g.base_offset from page g where g.format > $4::smallint order by g.n, g.base_offset limit $5::int
)
select g.id, g.base_offset, array(select l.id from later l order by l.n, l.base_offset),
       array(select l.base_offset from later l order by l.n, l.base_offset)
from page g order by g.n desc, g.base_offset desc limit 1
