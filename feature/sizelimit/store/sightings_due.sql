-- DueSightings: the partitions of limited queues whose last segment has a future time and no sighting, and those whose sighted
-- segments are all gone. Locks nothing.
-- scans queue: only after a step of the clock, and its index holds only the queues with a limit
select p.id
from waggle.queue q
join waggle.partition p on p.queue_id = q.id
cross join lateral (
  select s.base_offset + s.count as next, s.created_at from waggle.segment s
  where s.partition_id = p.id order by s.base_offset desc limit 1
) s
where (select max(created_at) from waggle.segment where created_at > now() + interval '2 seconds') is not null
  and q.options ? 'maxBytes' and s.created_at > now() + interval '2 seconds'
  and s.next > greatest(0, (select l.live_offset from waggle.log_start l where l.partition_id = p.id),
                        (select (n.value -> 'ends' ->> -1)::bigint from waggle.setting n where n.name = 'clock:log:' || p.id))
union
select n.id
from (select substr(name, 11)::bigint as id, value from waggle.setting where name > 'clock:log:' and name < 'clock:log;' offset 0) n
where (select true from waggle.partition p where p.id = n.id) is null
   or (select l.live_offset from waggle.log_start l where l.partition_id = n.id) >= (n.value -> 'ends' ->> -1)::bigint
order by 1
