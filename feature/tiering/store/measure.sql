-- Measure: the bytes of queue $1's bodies in each place. Reads all its segment rows but no body, and locks nothing.
select coalesce(sum(octet_length(s.body)) filter (where s.object_id is null), 0)::bigint, coalesce(sum(s.stored_bytes), 0)::bigint
from waggle.partition p
cross join lateral (select s.body, s.object_id, s.stored_bytes from waggle.segment s where s.partition_id = p.id offset 0) s
where p.queue_id = $1::bigint
