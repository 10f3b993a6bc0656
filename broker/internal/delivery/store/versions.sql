-- Versions: the version of the last change of each of the groups $1, in their order. Locks nothing.
-- A group with replays that no round has opened yet gets -2, which no cache has.
select coalesce(
  (select -2 from waggle.consumer_group g
   cross join lateral (
     select from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at is not null limit 1) r
   where g.id = i.id),
  (select c.version from waggle.open_message_change c where c.group_id = i.id order by c.version desc limit 1), 0)
from unnest($1::bigint[]) with ordinality as i (id, ord)
order by i.ord
