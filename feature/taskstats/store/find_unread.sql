-- FindUnread: the partitions of the queues $1 in which the groups $2 have unread messages. It probes up to $3 partitions of a queue,
-- and returns the last of those in any case if there may be more. Each has its first unread offset, its end, the time and size of the
-- segment at that offset, and the number and the first $4 offsets of its cancelled messages. Schema step 16 explains the cursors.
-- Locks nothing.
select i.queue_id, p.name, u.first, coalesce(n.next, 0), s.created_at, coalesce(s.size, 0), coalesce(x.cancelled, 0), x.offsets,
       p.position = $3::int
from unnest($1::bigint[], $2::bigint[]) as i (queue_id, group_id)
cross join lateral (
  select id, name, row_number() over (order by name) as position from waggle.partition where queue_id = i.queue_id
  order by name limit $3::int
) p
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = i.group_id limit 1) c on true
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select s.base_offset + s.count as next from waggle.segment s where s.partition_id = p.id
                   order by s.base_offset desc limit 1) n on true
cross join lateral (select greatest(c.committed + 1, c.attempt_offset + 1, f.live_offset, 0) as first) u
left join lateral (select s.created_at, s.size from waggle.segment s
                   where s.partition_id = p.id and s.base_offset <= u.first and u.first < n.next
                   order by s.base_offset desc limit 1) s on true
left join lateral (
  select count(*) as cancelled, (array_agg(m.record_offset order by m.record_offset))[:$4::int] as offsets
  from waggle.cancelled_message m
  where m.group_id = i.group_id and m.partition_id = p.id and m.record_offset >= u.first and u.first < n.next
) x on true
where u.first < n.next or p.position = $3::int
