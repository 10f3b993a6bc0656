-- FindSlot: partition $2 of queue $1, and the time of its segment that holds offset $3. Compaction may change the time of a segment
-- that has neither a body nor transaction IDs. Locks nothing.
select p.name, (select case when s.body is not null or octet_length(s.ids) > 0 then s.created_at end from waggle.segment s
                where s.partition_id = p.id and s.base_offset <= $3 order by s.base_offset desc limit 1)
from (select * from waggle.partition p where p.id = $2 limit 1) p
where p.queue_id = $1
