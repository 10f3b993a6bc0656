-- ListPartitions: the partitions of queue $1, each with the start of its log, and the cursor of group $2. Locks nothing.
select p.id, p.name, coalesce(l.live_offset, 0), coalesce(c.committed + 1, 0), coalesce(greatest(c.committed, c.attempt_offset) + 1, 0)
from waggle.partition p
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
left join lateral (
  select c.committed, c.attempt_offset from waggle.cursor c where c.partition_id = p.id and c.group_id = $2 limit 1
) c on true
where p.queue_id = $1
