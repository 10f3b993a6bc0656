-- OpenView.Each: the open messages of group $1 in partition $2, or in all for 0, without their errors, each row with the first
-- retained offset of its partition. Replays that have no such row come with their negated ID. Locks nothing.
select o.id, o.partition_id, o.first_offset, o.members, coalesce(f.live_offset, 0), o.leased, o.attempts, o.failures,
       o.expiries, o.due_at, o.lease, o.hashes, o.replayed, o.cancelled
from waggle.open_message o
left join lateral (select * from waggle.log_start f where f.partition_id = o.partition_id limit 1) f on true
where o.group_id = $1 and $2::bigint in (0, o.partition_id)
union all
select -r.id, r.partition_id, r.record_offset, 1, 0, c.id is not null, r.attempts, r.failures, r.expiries,
       coalesce(c.lease_expires_at, r.due_at), r.lease, int8send(r.key_hash) || int8send(0), true, false
from (select id, queue_id, name from waggle.consumer_group where id = $1 limit 1) g
-- Suspended jobs lie between these two ranges of the index.
cross join lateral (
  (select * from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at < 'infinity'
   order by r.due_at offset 0)
  union all
  (select * from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at is null and g.id > 0
   order by r.due_at offset 0)
) r
left join lateral (select * from waggle.cursor c where c.partition_id = r.partition_id and c.group_id = g.id limit 1) c
  on c.lease = r.lease
where $2::bigint in (0, r.partition_id)
order by 2, 3
