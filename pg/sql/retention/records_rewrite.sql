-- Records: the segments that records_lock has locked, in another format. $1 to $4 hold one entry a segment; a body that is null was
-- emptied by retention.
-- Corrects the sizes in partition_stat, whose rows the caller has locked.
with written as (
  update waggle.segment s set format = i.format, body = i.body
  from unnest($1::bigint[], $2::bigint[], $3::smallint[], $4::bytea[]) as i (partition_id, base_offset, format, body)
  cross join lateral (
    select o.ctid as place, octet_length(o.body) as bytes from waggle.segment o
    where o.partition_id = i.partition_id and o.base_offset = i.base_offset limit 1
  ) o
  where s.ctid = o.place
  returning s.partition_id, s.base_offset, o.bytes - octet_length(i.body) as freed
)
update waggle.partition_stat k
set gone_bytes = k.gone_bytes + (
  select coalesce(sum(w.freed), 0) from written w where w.partition_id = k.partition_id and w.base_offset < k.next)
where k.partition_id = any ($1::bigint[])
