-- Scan: of $6 partitions of queue $1, after the name $4 or from it if $5, those in which group $2, named $3, has work that no broker
-- holds. The last partition of the page is always returned. Reads no bodies, and locks nothing.
--
-- Messages are due once they fill $7 bytes, or the oldest has waited $8 seconds. Their size as lines is estimated from the first 2,000
-- segments, with 200 bytes for the fields of each line. If the clock was set back, append times lie in the future, and the wait counts
-- from the last upload.
--
-- Offsets that retention has removed are due too, so that they are reported. They are counted from the end of the last object or, in a
-- partition that is newer than the group, from 0. Otherwise the cursor has followed retention, and its start is no longer known.
with page as materialized (
  select id, name, created_at from waggle.partition
  where queue_id = $1 and name >= $4::text and (name <> $4::text or $5::boolean)
  order by name limit $6::int
)
select p.id, p.name, p.created_at, (select count(*) from page), w.due, c.committed is not null, coalesce(a.next_offset, 0),
       r.start, greatest(r.start, r.high), coalesce(s.bytes, 0), coalesce(a.object_name, ''), coalesce(a.object_start, 0),
       coalesce(a.object_end, 0), coalesce(a.object_bytes, 0), coalesce(a.object_sum, 0), r.removed,
       coalesce(c.committed + 1, 0)
from page p
left join lateral (select * from waggle.archive a where a.partition_id = p.id and a.group_name = $3 limit 1) a on true
left join lateral (select c.committed from waggle.cursor c where c.partition_id = p.id and c.group_id = $2 limit 1) c on true
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
left join lateral (
  select s.base_offset + s.count as next from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
) n on true
cross join lateral (
  select greatest(a.next_offset, c.committed + 1, l.live_offset, 0) as start, coalesce(n.next, 0) as high,
         coalesce(a.held_until <= clock_timestamp(), true) as free,
         greatest(0, l.live_offset - coalesce(
           nullif(a.next_offset, 0),
           case when p.created_at > (select g.registered_at from waggle.consumer_group g where g.id = $2) then 0 end)) as removed
) r
left join lateral (
  select ((sum(s.size)::float8 / nullif(sum(s.count), 0) + 200) * (r.high - r.start))::bigint as bytes, min(s.created_at) as oldest
  from (
    select s.size, s.count, s.created_at from waggle.segment s
    where r.free and r.start < r.high and s.partition_id = p.id
      and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                     where b.partition_id = p.id and b.base_offset <= r.start), 0)
    order by s.base_offset limit 2000
  ) s
) s on true
cross join lateral (
  select r.free and coalesce(
    a.object_name is not null or r.removed > 0 or c.committed + 1 < a.next_offset or c.committed is null and r.high > 0
    or s.bytes >= $7::bigint or s.oldest <= clock_timestamp() - make_interval(secs => $8::float8)
    or s.oldest > clock_timestamp() + interval '1 second'
       and (a.stamp between clock_timestamp() - make_interval(secs => $8) and clock_timestamp()) is not true,
    false) as due
) w
where w.due or p.name = (select max(name) from page)
order by p.name
