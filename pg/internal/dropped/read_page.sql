-- Seek.Read: the first unread offset of group $2 in up to $5 partitions of queue $1, after the name $3 or from it if $4. Locks nothing.
select array_agg(p.id), array_agg(greatest(0,
  (select l.live_offset from waggle.log_start l where l.partition_id = p.id),
  (select greatest(c.committed, c.attempt_offset) + 1 from waggle.cursor c where c.partition_id = p.id and c.group_id = $2)))
from (
  select p.id from waggle.partition p
  where p.queue_id = $1 and p.name >= $3::text and (p.name <> $3::text or $4::boolean)
  order by p.name limit $5::int
) p
