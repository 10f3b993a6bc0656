-- SegmentAt: the segment of partition $1 that holds offset $2, without its body if the offset is below the log start.
-- Locks nothing.
select s.base_offset, s.created_at, s.count, s.format, s.ids,
       case when $2 >= coalesce((select l.live_offset from waggle.log_start l where l.partition_id = $1), 0) then s.body end
from (select * from waggle.segment s where s.partition_id = $1 and s.base_offset <= $2 order by s.base_offset desc limit 1) s
where s.base_offset + s.count > $2
