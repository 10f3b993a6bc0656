-- ProducersFrom: up to $3 segments of partition $1 from offset $2 on, with their batches of idempotent producers. A segment
-- without ID hashes is a run that compaction has merged. Locks nothing.
select s.base_offset, s.count, s.created_at, s.producers, octet_length(s.ids) = 0 as merged
from waggle.segment s
where s.partition_id = $1::bigint and s.base_offset >= $2::bigint
order by s.base_offset limit $3::int
