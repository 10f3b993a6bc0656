-- checkJobControl: a group that uses step 23, and whether it does so by its settings. Locks nothing.
-- scans consumer_group: a migration command checks the whole installation
select g.name, q.name, s.configured
from waggle.consumer_group g
join waggle.queue q on q.id = g.queue_id
cross join lateral (
  select g.max_open <> 0 or g.fair or g.max_in_flight_per_partition <> 0 or g.history_seconds <> 0 as configured) s
where s.configured or g.cancels and (
  exists (select from waggle.open_message m where m.group_id = g.id and m.cancelled)
  or exists (select from waggle.cancelled_message m
             join waggle.partition p on p.id = m.partition_id
             left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = g.id
             where m.group_id = g.id and m.record_offset > greatest(c.committed, c.attempt_offset, -1)))
limit 1
