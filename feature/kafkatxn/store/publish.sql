-- Publish, under lock_logs.sql: moves the rows of the stages $1 to the ends of those of the partitions $2 that still exist. Large bodies
-- stay where they are. The rows keep their distances in time, because scans that page by time cannot pass many equal times.
with head as materialized (
  select i.stage, i.partition_id, coalesce(h.base_offset + h.count, 0) as next,
         greatest(clock_timestamp(), h.created_at, case when h.created_at > clock_timestamp() + interval '1 s' then
           date_trunc('milliseconds', h.created_at) + interval '1 ms' * mod(
             floor(date_part('epoch', clock_timestamp()) * 10)::bigint - floor(date_part('milliseconds', h.created_at))::bigint, 1000)
         end) as stamp
  from unnest($1::bigint[], $2::bigint[]) as i (stage, partition_id)
  left join lateral (
    select s.base_offset, s.count, s.created_at from waggle.segment s
    where s.partition_id = i.partition_id order by s.base_offset desc limit 1
  ) h on true
  where (select true from waggle.partition p where p.id = i.partition_id)
)
update waggle.segment s
set partition_id = h.partition_id, base_offset = h.next + s.base_offset,
    created_at = h.stamp + (s.created_at - timestamptz '1000-01-01 00:00:00+00 BC')
from head h
cross join lateral (select o.ctid as place from waggle.segment o where o.partition_id = h.stage offset 0) o
where s.ctid = o.place
