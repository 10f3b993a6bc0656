-- Segments: the first $4 segments of partition $1 with offsets from $2 and below $3. Step 24 explains max_timestamp. Formats below 3
-- have no metadata, and so no timestamps. Locks nothing.
select greatest(s.base_offset, $2::bigint), s.base_offset + s.count,
       case when s.body is null then -1
            when s.max_timestamp >= 0 then s.max_timestamp
            else greatest(~s.max_timestamp, floor(extract(epoch from s.created_at) * 1000)::bigint) end,
       s.size, s.body is not null and s.max_timestamp is null and s.format >= 3
from waggle.segment s
where s.partition_id = $1::bigint and s.base_offset < $3::bigint and s.base_offset + s.count > $2
  and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b where b.partition_id = $1 and b.base_offset <= $2), 0)
order by s.base_offset limit $4::int
