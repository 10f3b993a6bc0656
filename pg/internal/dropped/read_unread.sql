-- Removal.Read: the first unread offset of each group in the locked partitions among $1, and as group 0 the first that any has not
-- settled. The last column says that the queue has no group with a delivery mode yet. Locks nothing.
with logs as materialized (
  select i.id, (select p.queue_id from waggle.partition p where p.id = i.id) as queue_id,
         coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.id), 0) as start,
         (select s.base_offset + s.count from waggle.segment s where s.partition_id = i.id order by s.base_offset desc limit 1) as next
  from unnest($1::bigint[]) as i (id)
  where i.id in (select l::bigint from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l)
), positions as materialized (
  select l.id, l.next, g.id as group_id, greatest(l.start, c.committed + 1) as unsettled,
         greatest(l.start, c.committed + 1, c.attempt_offset + 1) as unread
  from logs l
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = l.queue_id and g.id < 0 offset 0) g
  left join lateral (select c.committed, c.attempt_offset from waggle.cursor c
                     where c.partition_id = l.id and c.group_id = g.id limit 1) c on true
)
select array_agg(u.id), array_agg(u.group_id), array_agg(u.first), array_agg(u.for_all)
from (
  select id, group_id, unread as first, false as for_all from positions where unread < next
  union all
  select id, 0, min(unsettled), false from positions where unsettled < next group by id
  union all
  select l.id, 0, l.start, true from logs l
  where not exists (select from waggle.consumer_group g where g.queue_id = l.queue_id and g.delivery <> 'unset' offset 0)
) u
