-- PeerSettings: the alert settings of the newest broker that has some, unless it has shut down or been restarted.
-- Locks nothing.
select s.value -> 'settings'
from waggle.broker b
cross join lateral (select s.value from waggle.setting s where s.name = 'alertreport:' || b.start_id::text limit 1) s
where b.left_at is null and s.value -> 'settings' is not null
  and not exists (select from waggle.broker n where n.name = b.name and n.started_at > b.seen_at)
order by b.started_at desc
limit 1
