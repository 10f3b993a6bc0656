-- Flush (c), second half, for the usual claims: pops that ask for one partition each, without delay, quiet time or
-- conflation, under a lease whose id names its cursor. It answers what flush_claim.sql answers, for a fraction of the cost;
-- a cursor may be named only once, and rows of one candidate may come in any order. Columns as there.
-- A pop takes at most max_bytes of records (or one segment), a flush $10. fits says that a segment is given, final that it is
-- the last one that is.
-- While somebody holds an old snapshot, every update leaves a version of its cursor that cannot be removed. So a cursor is read from
-- the end of its index, where the newest version stands (a range, because of an equality the order would be dropped), and
-- updated where it was found. One that another transaction moved between the snapshot and the lock is not there: locked, try again.
-- An update copies the rows that it is joined with as a whole, and fetches for that what stands outside of them in TOAST: hence chosen,
-- which has no bodies.
-- Nothing here joins one list of the input with another: it takes as long as the input is.
with input as materialized (
  select * from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[], $5::uuid[], $6::int[], $7::boolean[], $8::bigint[],
                       $9::bigint[], $11::int[], $12::int[])
    with ordinality as i (partition_id, group_id, queue_id, version, lease, lease_seconds, auto_ack, cached_from, cached_to,
                          batch, max_bytes, ord)
), locked as materialized (
  select i.*, c.*
  from (select * from input order by partition_id, group_id) i
  cross join lateral (
    select c.id, c.ctid as place, c.committed, case when c.lease is not null then c.lease_expires_at end as held_until, c.attempt_offset, c.attempt,
           c.lease = '00000000-0000-0000-0000-000000000000' as withheld
    from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
    order by c.group_id desc limit 1
    for no key update skip locked
  ) c
), seen as materialized (
  select l.*, greatest(l.committed + 1, f.live_offset) as first, coalesce(n.base_offset + n.count - 1, -1) as newest,
         q.version is distinct from l.version as stale, l.held_until > clock_timestamp() is true as leased
  from locked l
  left join lateral (select q.version from waggle.queue q where q.id = l.queue_id limit 1) q on true
  left join lateral (select f.live_offset from waggle.log_start f where f.partition_id = l.partition_id limit 1) f on true
  left join lateral (
    select s.base_offset, s.count from waggle.segment s
    where s.partition_id = l.partition_id order by s.base_offset desc limit 1
  ) n on true
), sized as materialized (
  select x.*,
         x.base_offset is not null and (x.flush_row = 1 or x.flush_bytes <= $10) and (x.pop_row = 1 or x.pop_bytes <= x.max_bytes) as fits,
         x.next_size is null or x.flush_bytes + x.next_size > $10 or x.pop_bytes + x.next_size > x.max_bytes as final
  from (
    select l.*, s.base_offset, s.count, s.created_at, s.format, s.ids, s.body,
           least(l.first + l.batch, s.base_offset + s.count) - 1 as last,
           sum(s.size) over by_pop as pop_bytes, row_number() over by_pop as pop_row, lead(s.size) over by_pop as next_size,
           sum(s.size) over by_flush as flush_bytes, row_number() over by_flush as flush_row
    from seen l
    left join lateral (
      select s.base_offset, s.count, s.created_at, s.format, s.size, s.ids, s.body
      from waggle.segment s
      where not l.stale and not l.leased and l.newest >= l.first
        and s.partition_id = l.partition_id and s.base_offset < l.first + l.batch
        and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                       where b.partition_id = l.partition_id and b.base_offset <= l.first), 0)
      order by s.base_offset
    ) s on true
    window by_pop as (partition by l.ord order by s.base_offset), by_flush as (order by l.ord, s.base_offset)
  ) x
), chosen as materialized (
  select g.place, g.lease, g.lease_seconds, g.auto_ack, g.first, g.last, g.attempt_offset, g.attempt from sized g where g.fits and g.final
), claimed as (
  update waggle.cursor c
  set committed = case when g.auto_ack then g.last else g.first - 1 end,
      batch_end = case when not g.auto_ack then g.last end,
      lease = case when not g.auto_ack then g.lease end,
      lease_expires_at = case when not g.auto_ack then clock_timestamp() + make_interval(secs => g.lease_seconds) end,
      stamp = clock_timestamp(),
      attempt_offset = greatest(c.attempt_offset, g.last),
      attempt = case when g.attempt_offset >= g.first then g.attempt + 1 else 1 end,
      retry = case when g.auto_ack then 0 else c.retry end
  from chosen g
  where c.ctid = g.place
  returning c.id
)
select g.ord::int - 1 as candidate,
       case when g.fits then case when g.id in (select m.id from claimed m) then 0 else 3 end
            when g.stale then 5 when g.leased and g.withheld then 6 when g.leased then 2
            when g.newest >= g.first then 7 else 1 end as outcome,
       g.id as cursor_id, case when g.fits then g.first else -1 end, case when g.fits then g.last else -1 end, g.newest,
       case when not g.fits then 0 when g.attempt_offset >= g.first then g.attempt + 1 else 1 end as attempt,
       case when g.fits then g.attempt_offset else -1 end as repeated,
       case when g.leased then ceil(extract(epoch from g.held_until - clock_timestamp()) * 1000)::bigint
            when not g.withheld then -2 else 0 end as remaining,
       case when g.fits then g.base_offset end, g.count, g.created_at, g.format,
       case when g.fits and not (g.base_offset >= g.cached_from and g.base_offset < g.cached_to) then g.ids end as ids,
       case when g.fits and not (g.base_offset >= g.cached_from and g.base_offset < g.cached_to) then g.body end as body
from sized g
where g.fits or g.pop_row = 1
union all
select i.ord::int - 1,
       case when (select true from waggle.cursor c where c.partition_id = i.partition_id and c.group_id >= i.group_id
                  and c.group_id <= i.group_id order by c.group_id desc limit 1)
            then 3 else 4 end,
       0, -1, -1, -1, 0, -1, 0, null, null, null, null, null, null
from input i
where i.ord not in (select l.ord from locked l)
