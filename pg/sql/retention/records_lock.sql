-- Records: the segments at offsets $2 of partitions $1, one entry each, if they still have a later format than $3. Locks them in their
-- order; retention waits, appends do not.
select s.partition_id, s.base_offset, s.format, s.count, s.body
from unnest($1::bigint[], $2::bigint[]) as i (partition_id, base_offset)
join waggle.segment s on s.partition_id = i.partition_id and s.base_offset = i.base_offset
where s.format > $3::smallint
order by s.partition_id, s.base_offset
for no key update of s
