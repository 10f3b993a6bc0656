-- Probe: the queues that match $2 and have the group $3 with key delivery, if they have connected workers, or unfinished or
-- delayed jobs. With $4, also the others. Each of their active schedules has a row of its own.
-- scans consumer_group: a probe checks the whole installation
-- scans schedule: a probe checks the whole installation
with apps as materialized (
  select q.tenant, q.name, g.queue_id, g.id as group_id
  from waggle.consumer_group g
  cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
  where g.name = $3::text and g.delivery = 'key' and q.name ~ $2::text
), busy as materialized (
  select a.tenant, a.name, case when $4::boolean then '{}' else array_remove(array[
    coalesce(
      (select 'workers' from waggle.group_worker w
       where w.queue_id = a.queue_id and w.group_name = $3::text and w.expires_at > now() limit 1),
      (select 'workers' from waggle.idle_period i
       cross join lateral (select from waggle.idle_run r where r.id = i.run and r.expires_at > now() limit 1) r
       where i.queue_id = a.queue_id and i.group_name = $3::text and i.until = 'infinity' limit 1)),
    coalesce(
      (select 'jobs' from waggle.open_message m where m.group_id = a.group_id limit 1),
      (select 'jobs' from waggle.timer t where t.tenant = a.tenant and t.queue = a.name and t.due_at is not null limit 1),
      (select 'jobs' from waggle.partition p
       cross join lateral (select s.base_offset + s.count as next from waggle.segment s
                           where s.partition_id = p.id order by s.base_offset desc limit 1) n
       left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
       left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = a.group_id limit 1) c on true
       where p.queue_id = a.queue_id and n.next > greatest(c.committed + 1, c.attempt_offset + 1, f.live_offset, 0) limit 1))
  ], null) end as causes
  from apps a
)
select *, count(*) over () from (
  select s.tenant, s.queue, s.name, '{}'::text[] from waggle.schedule s
  where s.next_at is not null and ((s.tenant, s.queue) in (select tenant, name from apps)) is true
  union all
  select tenant, name, '', causes from busy where $4::boolean or causes <> '{}'
) u
order by 1, 2, 3 desc limit $1::int
