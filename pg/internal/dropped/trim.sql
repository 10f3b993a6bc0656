-- Seek.Record, under the lock of group $1: cuts its ranges in partitions $2 off at its first unread offset. Locks those rows.
with positions as materialized (
  select i.id, greatest(0,
    (select l.live_offset from waggle.log_start l where l.partition_id = i.id),
    (select greatest(c.committed, c.attempt_offset) + 1 from waggle.cursor c where c.partition_id = i.id and c.group_id = $1)) as next
  from unnest($2::bigint[]) as i (id)
), deleted as (
  delete from waggle.dropped_range where ctid = any (array(
    select d.ctid from positions p
    cross join lateral (
      select d.ctid from waggle.dropped_range d where d.partition_id = p.id and d.group_id = $1 and d.first_offset >= p.next offset 0
    ) d))
)
update waggle.dropped_range d set next_offset = p.next
from positions p
cross join lateral (
  select o.ctid as place from waggle.dropped_range o
  where o.partition_id = p.id and o.group_id = $1 and o.first_offset < p.next order by o.first_offset desc limit 1
) o
where d.ctid = o.place and d.next_offset > p.next
