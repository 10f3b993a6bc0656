-- DueRemovals: up to $3 segments of index $1 that have waited since before $2, without bodies. Locks nothing.
select r.partition_id, r.base_offset, coalesce(s.created_at, now()), coalesce(s.count, 0), coalesce(s.size, 0),
       coalesce(s.format, 0::smallint), coalesce(octet_length(s.body), 0), coalesce(octet_length(s.ids) > 0, false),
       r.positions::text, array(select lower(p) from unnest(r.positions) p), array(select upper(p) from unnest(r.positions) p)
from (
  select r.* from waggle.compaction_removal r
  where r.index_id = $1::bigint and r.since < $2::timestamptz order by r.since limit $3::int
) r
left join lateral (
  select s.created_at, s.count, s.size, s.format, s.body, s.ids from waggle.segment s
  where s.partition_id = r.partition_id and s.base_offset = r.base_offset limit 1
) s on true
