-- CountCancelled: the cancelled messages that the groups of tenant $1 have yet to read, for each partition. The names of a queue
-- $2, a group $3 and a partition $4 may be null. Locks nothing.
select q.name, g.name, p.name, count(*)
from ((select * from waggle.queue where tenant = any (array[$1::uuid]) and name = $2::text order by tenant limit 1)
      union all select * from waggle.queue where $2::text is null) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
cross join lateral (select * from waggle.cancelled_message m where m.group_id = g.id and g.cancels order by m.partition_id offset 0) m
cross join lateral (select p.name from waggle.partition p where p.id = m.partition_id limit 1) p
left join lateral (select * from waggle.cursor c where c.partition_id = m.partition_id and c.group_id = m.group_id limit 1) c on true
left join lateral (select * from waggle.log_start f where f.partition_id = m.partition_id limit 1) f on true
where q.tenant = $1 and ($3::text is null or g.name = $3) and ($4::text is null or p.name = $4)
  and m.record_offset >= greatest(c.committed + 1, c.attempt_offset + 1, f.live_offset, 0)
group by q.name, g.name, p.name
