-- ReadTraces: the last object that a segment names and, with $1, the first one and the last beacon. Locks nothing.
-- scans object: it stops at the first object in use from each end
with used as not materialized (
  select o.id, o.name from waggle.object o
  where o.delete_after is null and (select true from waggle.segment s where s.object_id = o.id limit 1)
)
select coalesce((select name from used where $1::boolean order by id limit 1), ''),
       coalesce((select name from used order by id desc limit 1), ''),
       coalesce((select b.name from waggle.object_beacon b where $1::boolean order by b.created_at desc limit 1), '')
