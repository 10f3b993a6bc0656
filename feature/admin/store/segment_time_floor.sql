-- SegmentTimeFloor: the time, rounded down to a second, of the segment that has $2 others between it and $1, in the whole
-- log. No row if there are fewer. It bounds the index entries that message_segments_by_time.sql passes over. Locks nothing.
select date_trunc('second', s.created_at)
from waggle.segment s
where s.created_at < $1::timestamptz and s.partition_id > 0 -- the others are staged by Kafka transactions
order by s.created_at desc
offset $2::int limit 1
