-- GroupPositions: the next offset of every group in the first $3 partitions of queue $1 from id $2 on. Groups without a cursor start
-- as in measure_depth.sql. A queue without groups is reported for queue mode, $4. Locks nothing.
-- With key or message delivery, the last column is the first offset that the group has not read.
select p.id, coalesce(g.name, $4), greatest(coalesce(f.live_offset, 0), case
         when c.id is not null then c.committed + 1
         when g.id is null or g.registered_at is not null and g.start_mode = 0 then 0
         when g.registered_at is not null then coalesce((
           select s.base_offset from waggle.segment s
           where s.partition_id = p.id and s.created_at >= g.start_at order by s.base_offset limit 1), n.next, 0)
         else coalesce(n.next, 0) end), coalesce(n.next, 0),
       coalesce(g.id, 0), case when c.group_id < 0 then c.attempt_offset + 1 else 0 end
from (select id from waggle.partition where queue_id = $1 and id >= $2 order by id limit $3) p
left join waggle.consumer_group g on g.queue_id = $1
left join waggle.log_start f on f.partition_id = p.id
left join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
left join lateral (select s.base_offset + s.count as next from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
order by p.id
