-- Flush (c), second half, for pops that the broker can fill from memory: each cursor is given up to the offset that the broker names, if
-- it stands and the log is as the broker knows them. A log that has the segment (base_offset, created_at), the last of those that are
-- given, has all before it, too: histories part once. Answers what was claimed, with the attempt as flush_claim.sql counts it, and with
-- cursor 0 where only the end is another one. The others are left alone; a later claim says what is the matter with them.
-- flags: 1 autoAck, 2 the lease needs a row, 8 nothing may stand in the log after that segment. Cursors are read from the
-- end of their index and updated where they were found, as in flush_claim_each.sql.
with found as materialized (
  select i.*, c.*, c.committed + 1 = i.first and not c.leased as known, s.at = i.base_offset and s.written = i.created_at as stands,
         s.at > i.base_offset as longer
  from (
    select *
    from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[], $5::uuid[], $6::int[], $7::int[], $8::bigint[], $9::bigint[],
                $10::bigint[], $11::timestamptz[])
      with ordinality as i (partition_id, group_id, queue_id, version, lease, lease_seconds, flags, first, last, base_offset, created_at, ord)
    order by partition_id, group_id
  ) i
  cross join lateral (
    select c.id, c.ctid as place, c.committed, c.lease is not null and c.lease_expires_at > clock_timestamp() as leased, c.attempt_offset,
           c.lease <> '00000000-0000-0000-0000-000000000000' is true as had_lease
    from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
    order by c.group_id desc limit 1
    for no key update skip locked
  ) c
  left join lateral (
    select s.base_offset as at, s.created_at as written from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset <= case when i.flags & 8 <> 0 then 9223372036854775807 else i.base_offset end
    order by s.base_offset desc limit 1
  ) s on true
), claimed as (
  update waggle.cursor c
  set committed = case when g.flags & 1 <> 0 then g.last else c.committed end,
      batch_end = case when g.flags & 1 = 0 then g.last end,
      lease = case when g.flags & 1 = 0 then g.lease end,
      lease_expires_at = case when g.flags & 1 = 0 then clock_timestamp() + make_interval(secs => g.lease_seconds) end,
      stamp = clock_timestamp(),
      attempt_offset = greatest(c.attempt_offset, g.last),
      attempt = case when g.attempt_offset >= g.first then c.attempt + 1 else 1 end,
      retry = case when g.flags & 1 <> 0 then 0 else c.retry end
  from found g
  where c.ctid = g.place and g.known and g.stands
    and (select q.version = g.version from waggle.queue q where q.id = g.queue_id)
    and (select f.live_offset > g.first from waggle.log_start f where f.partition_id = g.partition_id) is not true
  returning g.ord, g.lease, g.lease_seconds, g.flags, c.id, c.attempt, g.attempt_offset as repeated, g.had_lease
), leases as (
  insert into waggle.lease (id, cursor_ids, expires_at)
  select c.lease, array_agg(c.id), max(clock_timestamp() + make_interval(secs => c.lease_seconds))
  from claimed c where c.flags & 3 = 2
  group by c.lease
)
select c.ord::int - 1 as candidate, c.id as cursor_id, c.attempt, c.repeated, c.had_lease as after_expiry
from claimed c
union all
select f.ord::int - 1, 0, 0, -1, false from found f where f.known and f.longer
