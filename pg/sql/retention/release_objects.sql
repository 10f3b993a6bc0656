-- releaseObjects: the segments at offsets $2 of partitions $1, one entry each, no longer use their objects. This transaction has removed
-- their references and holds their locks.
update waggle.segment s set object_id = null, stored_bytes = null
from unnest($1::bigint[], $2::bigint[]) as i (partition_id, base_offset)
cross join lateral (
  select o.ctid as place from waggle.segment o where o.partition_id = i.partition_id and o.base_offset = i.base_offset limit 1
) o
where s.ctid = o.place
