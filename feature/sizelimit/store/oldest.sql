-- Oldest: the prefixes of the logs of queue $4 that hold its oldest segments, as many as it has above $5 bytes. It reads about $6
-- segments of the $7 partitions that begin earliest, and stops at the time from which it may have missed older ones.
-- So that this time is late, a partition gets a share by its length, or a larger one if it is among the very earliest.
--
-- The size and the segments come from one snapshot, and the size leaves out what has been removed since it was counted. Two
-- leaders therefore choose the same segments, and never twice as many. $1 to $3 are queuesize.Weights. Locks nothing.
-- Suspended jobs leave less room for the log. suspended_bytes and stored_bytes have no table name, as in count_messages.sql.
-- A segment with a sighting counts from that instead of its append time; see package sighting.
with logs as materialized (
  select p.id, coalesce(l.live_offset, 0) as live, f.base_offset, n.ends, n.appended,
         least(f.created_at, n.appended[width_bucket(f.base_offset, n.ends) + 1]) as created_at,
         c.segments, c.bytes + $2::bigint * c.segments + $3::bigint * c.messages as weight
  from waggle.partition p
  left join lateral (
    select n.* from waggle.setting t, jsonb_to_record(t.value) as n (ends bigint[], appended timestamptz[])
    where t.name = 'clock:log:' || p.id limit 1
  ) n on true
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  left join lateral (
    select s.bytes - s.gone_bytes as bytes, s.segments - s.gone_segments as segments, s.messages - s.gone_messages as messages
    from waggle.partition_stat s where s.partition_id = p.id and s.start = coalesce(l.live_offset, 0) limit 1
  ) c on true
  cross join lateral (
    select s.base_offset, s.created_at from waggle.segment s
    where s.partition_id = p.id and s.base_offset + s.count > coalesce(l.live_offset, 0)
      and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                     where b.partition_id = p.id and b.base_offset <= l.live_offset), 0)
    order by s.base_offset limit 1
  ) f
  where p.queue_id = $4::bigint
), plan as materialized (
  select sum(weight) + (
           select coalesce((select suspended_bytes from waggle.queue_stat where queue_id = $4), 0)
           from (select 0::bigint as suspended_bytes) absent
         ) - $5::bigint / $1::float8 as excess, greatest(sum(segments), 1) as segments
  from logs
), shares as materialized (
  select l.*, 1 + floor(least(p.excess / $2, 1 + greatest(
           $6::int * l.segments / p.segments, $6 / 10 / row_number() over (order by l.created_at))))::bigint as share
  from logs l, plan p
  where p.excess > 0
  order by l.created_at limit $7::int
), seen as materialized (
  select l.id, l.share, n.*
  from shares l
  cross join (select null::int as stored_bytes) absent
  cross join lateral (
    select s.base_offset + s.count as next, row_number() over (order by s.base_offset) as place,
           least(s.created_at, l.appended[width_bucket(s.base_offset, l.ends) + 1]) as created_at,
           coalesce(coalesce(stored_bytes, octet_length(s.body))
                    + $2 + $3 * (s.base_offset + s.count - greatest(s.base_offset, l.live)), 0) as weight
    from (select * from waggle.segment s where s.partition_id = l.id and s.base_offset >= l.base_offset
          order by s.base_offset limit l.share) s
  ) n
), ranked as (
  select s.id, s.next, s.created_at, sum(s.weight) over (order by s.created_at, s.id, s.next) - s.weight as before
  from seen s
  where s.created_at <= least('infinity',
    (select created_at from logs order by created_at offset $7::int limit 1),
    (select min(created_at) from seen where place = share))
)
select id, max(next) from ranked where before < (select excess from plan) group by id order by min(created_at)
