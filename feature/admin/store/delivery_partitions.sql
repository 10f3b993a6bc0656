-- DeliveryPartitions: where group $2 stands in the partitions of queue $1, or in the one called $3: the $4 with most before
-- the group, each row with the sums over all. Where a group without a cursor begins is as in measure_depth.sql. A lease
-- that has ended is none. Three index probes a partition, one more for those that are returned; locks nothing.
-- Key and message delivery are counted as in measure_lag.sql; unread is the first offset that such a group has not read.
with grouped as materialized (
  select g.id, g.registered_at, g.start_mode, g.start_at from waggle.consumer_group g where g.queue_id = $1 and g.name = $2
), counted as materialized (
  select p.id, p.name, coalesce(c.attempt_offset >= 0, false) as given, a.first, coalesce(n.next, 0) as next, coalesce(f.live_offset, 0) as live,
         n.created_at as newest, b.pending,
         greatest(a.first, case when c.group_id < 0 then c.attempt_offset + 1 end) as unread,
         case when c.group_id < 0 and c.lease_expires_at > clock_timestamp()
              then least(c.retry, greatest(c.attempt_offset + 1 - a.first, 0))
              when c.lease is not null and c.lease_expires_at > clock_timestamp()
              then least(b.pending, greatest(c.batch_end + 1 - a.first, 0)) else 0 end as processing,
         case when c.lease_expires_at > clock_timestamp() then c.lease end as lease, c.lease_expires_at, c.batch_end,
         case when c.group_id > 0 and c.attempt_offset >= a.first then c.attempt else 0 end as attempt,
         case when c.group_id > 0 then c.retry else 0 end as retry
  from (
    select id, name from waggle.partition where queue_id = $1 and name = $3::text
    union all
    (select id, name from waggle.partition where queue_id = $1 and $3::text is null order by name)
  ) p
  left join grouped g on true
  left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
  left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
  left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  cross join lateral (
    select greatest(coalesce(f.live_offset, 0), case
             when c.id is not null then c.committed + 1
             when g.id is null or g.registered_at is not null and g.start_mode = 0 then 0
             when g.registered_at is not null then coalesce((
               -- A binary search for the first segment from that time on, as in seek_page.sql.
               with recursive halving (low, high) as (
                 (select s.base_offset, case when s.created_at < g.start_at then n.base_offset else s.base_offset end
                  from waggle.segment s where s.partition_id = p.id and n.created_at >= g.start_at order by s.base_offset limit 1)
                 union all
                 select case when m.early then (h.low + h.high) / 2 else h.low end, case when m.early then h.high else m.base_offset end
                 from halving h
                 cross join lateral (select s.base_offset, s.created_at < g.start_at as early from waggle.segment s
                                     where s.partition_id = p.id and s.base_offset <= (h.low + h.high) / 2
                                     order by s.base_offset desc limit 1) m
                 where h.high - h.low > 1
               )
               select min(high) from halving), n.next, 0)
             else coalesce(n.next, 0) end) as first
    offset 0 -- worked out once, though it is used in several columns
  ) a
  cross join lateral (
    select greatest(coalesce(n.next, 0) - greatest(a.first, case when c.group_id < 0 then c.attempt_offset - c.attempt + 1 end), 0) as pending
  ) b
), sums as (
  select count(*) as partitions, coalesce(sum(pending), 0)::bigint as pending,
         coalesce(sum(processing), 0)::bigint as processing, coalesce(sum(greatest(next - unread, 0)), 0)::bigint as unread
  from counted
)
select s.partitions, s.pending, s.processing, c.id, c.name, c.given, c.first, c.next, c.live, o.created_at, c.newest,
       c.lease, case when c.lease is not null then c.lease_expires_at end,
       case when c.lease is not null then c.batch_end + 1 else 0 end, coalesce(c.attempt, 0), c.retry,
       c.pending, c.processing, s.unread, c.unread, case when c.unread > c.first then u.created_at else o.created_at end
from sums s
cross join (select * from counted order by pending desc, name limit $4) c
left join lateral (select g.created_at from waggle.segment g
                   where g.partition_id = c.id and g.base_offset <= c.first and c.pending > 0
                   order by g.base_offset desc limit 1) o on true
left join lateral (select g.created_at from waggle.segment g
                   where g.partition_id = c.id and g.base_offset <= c.unread and c.unread > c.first and c.unread < c.next
                   order by g.base_offset desc limit 1) u on true
order by c.pending desc, c.name
