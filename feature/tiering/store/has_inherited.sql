-- HasInherited: whether an object is under another cluster ID than $1. If so, one is the first by name, or the first after
-- the folder of one of $1: '0' follows '/'. Locks nothing.
select exists (
  select from (select '' union all select id || '0' from unnest($1::text[]) as id) as gap (first)
  cross join lateral (select o.name from waggle.object o where o.name >= gap.first order by o.name limit 1) o
  where split_part(o.name, '/', 1) <> all ($1::text[]))
