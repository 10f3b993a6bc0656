-- Advance: stores the progress $2 and $3 of the partitions $1. Locks progress rows.
update waggle.tier_partition t
set next_offset = p.next, skipped_to = p.skipped_to,
    waiting_since = (select s.created_at from waggle.segment s
                     where s.partition_id = p.id and s.base_offset >= p.next order by s.base_offset limit 1)
from unnest($1::bigint[], $2::bigint[], $3::bigint[]) as p (id, next, skipped_to)
where t.partition_id = p.id
