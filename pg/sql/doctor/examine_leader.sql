-- Examination.Leader: who leads by the table, how long ago that was stamped, and the id that the lock is named after, which the first
-- broker makes. Locks nothing.
select coalesce(i.cluster_id, '00000000-0000-0000-0000-000000000000'), coalesce(l.name, ''), coalesce(l.pid, 0), l.start_id is not null,
  coalesce(extract(epoch from clock_timestamp() - s.seen_at), 1e9)::float8
from waggle.leader l left join waggle.leader_seen s on s.epoch = l.epoch left join waggle.installation i on true
