-- Seek.Record, under the lock of group $1: records with reason $4 the jobs in partitions $2 that its cursors have passed, among
-- those that were unread from offset $3 on, or open. An open one that has left the log gets the reason for that, as in
-- insert_dropped.sql. A replay becomes a dead letter again instead. Locks only its rows.
with positions as materialized (
  select i.id, i.first, l.start, greatest(l.start,
    (select c.committed + 1 from waggle.cursor c where c.partition_id = i.id and c.group_id = $1)) as next
  from unnest($2::bigint[], $3::bigint[]) as i (id, first)
  cross join lateral (
    select coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.id), 0) as start offset 0
  ) l
), passed as (
  select p.id, int8range(p.first, p.next) as offsets, $4::text as reason from positions p where p.first < p.next
  union all
  select p.id, int8range(m.first_offset + b.bit, m.first_offset + b.bit + 1),
         case when m.first_offset + b.bit >= p.start then $4 else coalesce((
           select case when m.first_offset + b.bit < d.next_offset then d.reason end from waggle.dropped_range d
           where d.partition_id = p.id and d.group_id = 0 and d.first_offset <= m.first_offset + b.bit
           order by d.first_offset desc limit 1), 'removed') end
  from waggle.open_message m
  join positions p on p.id = m.partition_id
  cross join generate_series(0, 63) as b (bit)
  where m.group_id = $1 and not m.replayed and m.members & (1::bigint << b.bit) <> 0 and m.first_offset + b.bit < p.next
)
insert into waggle.dropped_range (partition_id, group_id, first_offset, next_offset, reason, expires_at)
select r.id, $1, lower(r.offsets), upper(r.offsets), r.reason,
       now() + interval '1 second' * greatest(86400, (select g.history_seconds from waggle.consumer_group g where g.id = $1))
from (select id, reason, unnest(range_agg(offsets)) as offsets from passed group by id, reason) r
on conflict (partition_id, group_id, first_offset) do update
set next_offset = excluded.next_offset, reason = excluded.reason, expires_at = excluded.expires_at
