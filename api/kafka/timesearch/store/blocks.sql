-- Blocks: the first $3 blocks of partition $1 that end after offset $2. Locks nothing.
select b.first_offset, b.next_offset, b.max_timestamp, 0, false
from waggle.timestamp_block b
where b.partition_id = $1::bigint and b.next_offset > $2::bigint
order by b.next_offset limit $3::int
