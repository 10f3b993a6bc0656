-- OrphanedSpools. A broker counts as stopped when it has left, or has missed three heartbeats and is not among the start IDs $1.
-- Locks nothing.
select split_part(s.name, ':', 2)::uuid, s.value ->> 'broker', s.value ->> 'path'
from waggle.setting s
where s.name like 'spooldir:%' and s.value ->> 'cluster' = (select cluster_id::text from waggle.installation)
  and not exists (
    select from waggle.broker b
    where b.start_id::text = s.value ->> 'startId' and b.left_at is null
      and (b.seen_at > now() - interval '15 seconds' or b.start_id::text = any($1::text[])))
order by s.changed_at limit 100
