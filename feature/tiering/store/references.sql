-- References: the segments that name the object $1. Locks nothing.
select s.partition_id, s.base_offset, s.xmin::text::bigint, s.format, s.body, s.stored_bytes, s.count
from waggle.segment s
where s.object_id = (select o.id from waggle.object o where o.name = $1::text) and s.body is not null
order by s.partition_id + 0, s.base_offset -- the addition keeps the plan off the primary key
