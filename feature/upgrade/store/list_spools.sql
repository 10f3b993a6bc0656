-- ListSpools: up to $1 spool directories of this cluster. One is orphaned as in spool_orphans.sql.
select split_part(s.name, ':', 2), s.value ->> 'broker', s.value ->> 'path', not exists (
  select from waggle.broker b
  where b.start_id::text = s.value ->> 'startId' and b.left_at is null and b.seen_at > now() - interval '15 seconds')
from waggle.setting s
where s.name like 'spooldir:%' and s.value ->> 'cluster' = (select cluster_id::text from waggle.installation)
order by 4 desc, 2, 1 limit $1::int
