-- ReadBodies: the bodies of the segments at (partition $1, base $2), in that order. Null where there is none. Locks nothing.
select (select s.body from waggle.segment s where s.partition_id = i.partition_id and s.base_offset = i.base_offset)
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (partition_id, base_offset, ord)
order by i.ord
