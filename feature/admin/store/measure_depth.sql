-- MeasureDepth: how much group $3 has before it in the queue $2 of tenant $1: in all partitions together, and in the
-- first $4 by name, each row with the sums. Pending is what is not consumed, processing the part of it inside a live
-- lease. A group that there is not has everything before it; a registered one without a cursor begins where its
-- registration says; one that only pops single partitions has a say where it has a cursor. One row without a partition
-- when the queue has none, no row when there is no queue. Three index probes a partition; locks nothing.
-- Key and message delivery are counted as in measure_lag.sql.
with queue as materialized (
  select q.id, g.id as group_id, g.registered_at, g.start_mode, g.start_at, coalesce(g.conflation, false) as conflation
  from waggle.queue q left join waggle.consumer_group g on g.queue_id = q.id and g.name = $3
  where q.tenant = $1 and q.name = $2
), counted as materialized (
  select p.name, b.pending,
         case when c.group_id < 0 and c.lease_expires_at > clock_timestamp()
              then least(c.retry, greatest(c.attempt_offset + 1 - b.first, 0))
              when c.lease is not null and c.lease_expires_at > clock_timestamp()
              then least(b.pending, greatest(c.batch_end + 1 - b.first, 0)) else 0 end as processing
  from queue q
  cross join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                      where p.queue_id = q.id order by p.name offset 0) p
  left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
  left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = q.group_id limit 1) c on true
  left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  cross join lateral (
    select greatest(coalesce(f.live_offset, 0), case
             when c.group_id < 0 then greatest(c.committed, c.attempt_offset - c.attempt) + 1
             when c.id is not null then c.committed + 1
             when q.group_id is null or q.registered_at is not null and q.start_mode = 0 then 0
             when q.registered_at is not null then coalesce((
               -- A binary search for the first segment from that time on, as in seek_page.sql.
               with recursive halving (low, high) as (
                 (select s.base_offset, case when s.created_at < q.start_at then n.base_offset else s.base_offset end
                  from waggle.segment s where s.partition_id = p.id and n.created_at >= q.start_at order by s.base_offset limit 1)
                 union all
                 select case when m.early then (h.low + h.high) / 2 else h.low end, case when m.early then h.high else m.base_offset end
                 from halving h
                 cross join lateral (select s.base_offset, s.created_at < q.start_at as early from waggle.segment s
                                     where s.partition_id = p.id and s.base_offset <= (h.low + h.high) / 2
                                     order by s.base_offset desc limit 1) m
                 where h.high - h.low > 1
               )
               select min(high) from halving), n.next, 0)
             else coalesce(n.next, 0) end) as first
    offset 0 -- computed once
  ) a
  cross join lateral (select a.first, greatest(coalesce(n.next, 0) - a.first, 0) as pending) b
), sums as (
  select coalesce(sum(pending), 0)::bigint as pending, coalesce(sum(processing), 0)::bigint as processing,
         count(*) filter (where pending > 0) as partitions_pending,
         count(*) filter (where pending > processing) as partitions_ready
  from counted
)
select q.conflation, s.pending, s.processing, s.partitions_pending, s.partitions_ready, c.name,
       coalesce(c.pending, 0), coalesce(c.processing, 0)
from queue q
cross join sums s
left join (select * from counted order by name limit $4) c on true
order by c.name
