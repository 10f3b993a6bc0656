-- MetadataSegments: up to $3 retained segments of partition $1 from the one that holds offset $2, cut after $4 bytes. Bodies in a format
-- without metadata are not read. Locks nothing.
select base_offset, count, format, case when format >= 3 then body end
from (
  select s.*, sum(s.size) over (order by s.base_offset) - s.size as before
  from (
    select base_offset, count, format, size, body from waggle.segment
    where partition_id = $1 and body is not null
      and base_offset >= coalesce((select max(base_offset) from waggle.segment where partition_id = $1 and base_offset <= $2), 0)
    order by base_offset limit $3
  ) s
) page
where before < $4 order by base_offset
