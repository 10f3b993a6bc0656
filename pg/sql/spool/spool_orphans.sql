-- OrphanedSpools. A broker counts as stopped when it has left or missed three heartbeats. Locks nothing.
select split_part(s.name, ':', 2)::uuid, s.value ->> 'broker', s.value ->> 'path'
from waggle.setting s
where s.name like 'spooldir:%' and s.value ->> 'cluster' = (select cluster_id::text from waggle.installation)
  and not exists (
    select from waggle.broker b
    where b.start_id::text = s.value ->> 'startId' and b.left_at is null and b.seen_at > now() - interval '15 seconds')
order by s.changed_at limit 100
