-- Flush (c), second half, when every pop asks for one message: what flush_claim_each.sql answers, for less, because a claim
-- is then given one segment or none. The segments of a flush are counted against $10 bytes in the order in which cursors are locked.
-- chosen is there as in that one.
with found as materialized (
  select i.*, c.*, f.first, n.newest, q.version is distinct from i.version as stale,
         s.base_offset, s.count, s.created_at, s.format, s.ids, s.body, least(f.first, s.base_offset + s.count - 1) as last,
         s.base_offset is not null and (sum(s.size) over met <= $10 or sum(s.size) over met = s.size) as fits
  from (
    select *
    from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[], $5::uuid[], $6::int[], $7::boolean[], $8::bigint[], $9::bigint[])
      with ordinality as i (partition_id, group_id, queue_id, version, lease, lease_seconds, auto_ack, cached_from, cached_to, ord)
    order by partition_id, group_id
  ) i
  left join lateral (
    select c.id, c.ctid as place, c.committed, case when c.lease is not null then c.lease_expires_at end as held_until, c.attempt_offset, c.attempt,
           c.lease = '00000000-0000-0000-0000-000000000000' as withheld
    from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
    order by c.group_id desc limit 1
    for no key update skip locked
  ) c on true
  left join lateral (select q.version from waggle.queue q where q.id = i.queue_id limit 1) q on true
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id limit 1) l on true
  cross join lateral (select greatest(c.committed + 1, l.live_offset) as first) f
  left join lateral (
    select s.base_offset + s.count - 1 as newest from waggle.segment s
    where s.partition_id = i.partition_id order by s.base_offset desc limit 1
  ) n on c.id is not null
  left join lateral (
    select s.base_offset, s.count, s.created_at, s.format, s.size, s.ids, s.body from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset <= f.first order by s.base_offset desc limit 1
  ) s on f.first <= n.newest and q.version = i.version and (c.held_until > clock_timestamp()) is not true
  window met as (rows unbounded preceding)
), chosen as materialized (
  select g.place, g.lease, g.lease_seconds, g.auto_ack, g.first, g.last, g.attempt_offset, g.attempt from found g where g.fits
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
            when g.id is null then
              case when (select true from waggle.cursor c where c.partition_id = g.partition_id and c.group_id >= g.group_id
                         and c.group_id <= g.group_id order by c.group_id desc limit 1) then 3 else 4 end
            when g.stale then 5 when g.held_until > clock_timestamp() then case when g.withheld then 6 else 2 end
            when g.newest >= g.first then 7 else 1 end as outcome,
       coalesce(g.id, 0) as cursor_id, case when g.fits then g.first else -1 end, case when g.fits then g.last else -1 end, g.newest,
       case when not g.fits then 0 when g.attempt_offset >= g.first then g.attempt + 1 else 1 end as attempt,
       case when g.fits then g.attempt_offset else -1 end as repeated,
       case when g.fits then case when not g.withheld then -2 else 0 end
            else ceil(extract(epoch from g.held_until - clock_timestamp()) * 1000)::bigint end as remaining,
       case when g.fits then g.base_offset end, g.count, g.created_at, g.format,
       case when g.fits and (g.base_offset < g.cached_from or g.base_offset >= g.cached_to) then g.ids end as ids,
       case when g.fits and (g.base_offset < g.cached_from or g.base_offset >= g.cached_to) then g.body end as body
from found g
