-- GroupPositions: the next offset of every group in the first $3 partitions of queue $1 from id $2 on. Groups without a cursor start
-- as in measure_depth.sql. A queue without groups is reported for queue mode, $4. Locks nothing.
-- With key or message delivery, the last column is the first offset that the group has not read.
select p.id, coalesce(g.name, $4), greatest(coalesce(f.live_offset, 0), case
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
         else coalesce(n.next, 0) end), coalesce(n.next, 0),
       coalesce(g.id, 0), case when c.group_id < 0 then c.attempt_offset + 1 else 0 end
from (select id from waggle.partition where queue_id = $1 and id >= $2 order by id limit $3) p
left join waggle.consumer_group g on g.queue_id = $1
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
order by p.id
