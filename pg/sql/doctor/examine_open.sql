-- CrowdedGroups: up to $2 groups with key or message delivery that have at least $1 open messages, or proportionally fewer if their
-- maxOpen is below the default $3, the fullest first. Each comes with the partition that has the most waiting messages among those
-- with open and unread ones. Reads the cursors of these groups only. Locks nothing.
-- $4 has the IDs of the queues to read, or is null for all.
-- scans cursor: without $4, the result ranks every group
-- scans partition: likewise
with groups as materialized (
  select g.id, g.queue_id, g.name, coalesce(nullif(g.max_open, 0), $3::int) as max_open
  from waggle.consumer_group g where g.id < 0 and ($4::bigint[] is null or g.queue_id = any ($4))
), crowded as materialized (
  select g.id, g.queue_id, g.name, g.max_open, sum(c.attempt)::bigint as open, sum(c.attempt)::float8 / g.max_open as share
  from groups g
  join waggle.partition p on p.queue_id = g.queue_id
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
  group by g.id, g.queue_id, g.name, g.max_open
  having sum(c.attempt) >= greatest($1::bigint * least(g.max_open, $3::int) / $3::int, 1)
  order by share desc, g.id
  limit $2
)
select q.tenant::text, q.name, g.name, g.open, g.max_open, coalesce(w.name, ''), coalesce(w.waiting, 0), coalesce(w.unread, 0)
from crowded g
join waggle.queue q on q.id = g.queue_id
left join lateral (
  select p.name, c.attempt - c.retry as waiting, n.unread
  from waggle.partition p
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id and c.attempt > 0
  cross join lateral (select s.base_offset + s.count - 1 - greatest(c.committed, c.attempt_offset) as unread
                      from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1) n
  where p.queue_id = g.queue_id and n.unread > 0
  order by 2 desc, 1 limit 1
) w on true
order by g.share desc, 2, 3
