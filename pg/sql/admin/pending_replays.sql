-- PendingReplays: counts the replays of tenant $1, queue $2, group $3 and partition $4 with the transaction or message ID $5; null
-- selects all. One row for each group, or with $6 for each group and partition. An idle partition is one in which the group has nothing
-- unfinished in the log. Leases of key and message delivery are counted whatever $5 is. Locks nothing.
with recursive replayed (queue_id) as (
  select 0::bigint
  union all
  select n.queue_id from replayed b,
  lateral (select r.queue_id from waggle.replay r where r.queue_id > b.queue_id order by r.queue_id limit 1) n
), replays as materialized (
  select q.tenant, q.name as queue, g.id as group_id, g.name as group_name, r.partition_id, count(*) as count,
         array_agg(r.lease) filter (where r.lease is not null) as leases, min(r.since) as since
  from (
    select * from waggle.queue where tenant = $1::uuid and name = $2::text
    union all
    select * from waggle.queue where tenant = $1::uuid and $2::text is null
    union all
    select q.* from replayed b, lateral (select * from waggle.queue where id = b.queue_id limit 1) q
    where $1::uuid is null and ($2::text is null or name = $2)
  ) q
  cross join lateral (
    select g.id, g.name from waggle.consumer_group g
    where g.queue_id = q.id and ($3::text is null or g.name = $3)
      and (select true from waggle.replay r where r.queue_id = q.id order by r.group_name limit 1)
    offset 0
  ) g
  -- Suspended jobs lie between these two ranges of the index.
  cross join lateral (
    (select partition_id, lease, transaction_id, message_id, replayed_at as since from waggle.replay
     where queue_id = q.id and group_name = g.name and due_at < 'infinity' order by due_at offset 0)
    union all
    (select partition_id, lease, transaction_id, message_id, replayed_at from waggle.replay
     where queue_id = q.id and group_name = g.name and due_at is null order by due_at offset 0)
  ) r
  where ($5::text is null or r.transaction_id = $5 or r.message_id::text = $5)
  group by q.tenant, q.name, g.id, g.name, r.partition_id
), opened as materialized (
  select o.group_id, o.partition_id, sum(bit_count(o.members::bit(64))) as leased
  from waggle.open_message o
  where o.group_id = any (array(select distinct group_id from replays)) and o.replayed and o.leased and o.due_at > clock_timestamp()
  group by o.group_id, o.partition_id
), places as (
  select r.tenant, r.queue, r.group_name, p.name as partition, p.id as partition_id, r.count, r.since,
         least(r.count, case when c.lease = any (r.leases) and c.lease_expires_at > clock_timestamp() then 1
                             else coalesce(o.leased, 0) end) as leased,
         greatest(c.committed + 1, f.live_offset, 0) >= coalesce(n.next, 0) as idle
  from replays r
  cross join lateral (select p.id, p.name from waggle.partition p where p.id = r.partition_id limit 1) p
  left join opened o on o.group_id = r.group_id and o.partition_id = r.partition_id
  left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = r.group_id limit 1) c on true
  left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
  left join lateral (select s.base_offset + s.count as next from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  where $4::text is null or p.name = $4
)
select tenant, queue, group_name, case when $6::boolean then partition else '' end, sum(count)::bigint, sum(leased)::bigint,
       count(*) filter (where idle), count(*) filter (where idle and count > leased), min(partition_id),
       coalesce(min(since), now()), greatest(extract(epoch from clock_timestamp() - min(since))::float8, 0)
from places
group by 1, 2, 3, 4
