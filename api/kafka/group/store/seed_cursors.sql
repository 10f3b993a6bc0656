-- Seed, under seed_queue.sql: gives group $2 a cursor without a committed offset in each of queue $1's partitions $3 that has
-- none. It is at the log's end, or at its start if pops have registered the group, because they are owed those messages.
-- A partition's first cursor is also at the start if the queue has completed retention, which would else delete the unread backlog.
-- Locks the group, then inserts in partition order.
with held as materialized (
  select g.id, g.registered_at is not null as registered,
         (select q.options -> 'completedRetentionSeconds' > '0' from waggle.queue q where q.id = $1) as completes
  from waggle.consumer_group g where g.queue_id = $1 and g.name = $2 and g.id > 0 for key share
), seeds as materialized (
  select p.id as partition_id, g.id as group_id,
         coalesce(case when g.registered or g.completes and not exists (select from waggle.cursor c where c.partition_id = p.id)
                       then (select l.live_offset from waggle.log_start l where l.partition_id = p.id)
                       else (select s.base_offset + s.count from waggle.segment s
                             where s.partition_id = p.id order by s.base_offset desc limit 1) end, 0) - 1 as committed
  from held g, unnest($3::int[]::text[]) as i (name)
  cross join lateral (select p.id from waggle.partition p where p.queue_id = $1 and p.name = i.name limit 1) p
  where (select true from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id) is null
)
insert into waggle.cursor (partition_id, group_id, committed, kafka_committed, kafka_offset)
select s.partition_id, s.group_id, s.committed, s.committed, -1 from seeds s order by s.partition_id
on conflict (partition_id, group_id) do nothing
returning partition_id
