-- Retention.Forget, one partition: deletes rows without a body among the first $3 of partition $1 that are older than
-- $2 s, except the partition's last row. Appends only add rows behind it and never read rows beyond the window, so the
-- partition is not locked; a row that another run is deleting is skipped. No row is below the offset $4.
delete from waggle.segment
where ctid = any (array(
  select g.ctid
  from (
    select f.base_offset from waggle.segment f
    where f.partition_id = $1::bigint and f.base_offset >= $4::bigint
      and f.base_offset < (select h.base_offset from waggle.segment h where h.partition_id = $1 order by h.base_offset desc limit 1)
    order by f.base_offset limit $3::int
  ) f
  cross join lateral (
    select n.ctid from waggle.segment n
    where n.partition_id = $1 and n.base_offset = f.base_offset
      and n.body is null and n.created_at < clock_timestamp() - make_interval(secs => $2::float8)
      and n.base_offset + n.count <= (select l.live_offset from waggle.log_start l where l.partition_id = $1)
    for update skip locked
  ) g))
