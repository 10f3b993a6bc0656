-- EnsurePartitions: makes those of the partitions (queue $1, name $2) that are missing, in that order, and returns their IDs. It
-- first locks their queues against deletion, in ID order. If all exist, it locks nothing.
-- One that is made after a group was registered says so, even if the clock was set back meanwhile: seed_cursors.sql relies on it.
-- Up to $3 registered groups of each queue get a cursor, unless they start later or are being changed. The others get theirs from
-- seed_cursors.sql. Unless $4 is 0, it makes nothing once any partition has an ID of $4 or more.
with missing as materialized (
  select i.queue_id, i.name from unnest($1::bigint[], $2::text[]) as i (queue_id, name)
  where (select true from waggle.partition p where p.queue_id = i.queue_id and p.name = i.name limit 1) is null
    and ($4::bigint = 0 or (select p.id from waggle.partition p where p.id >= $4::bigint order by p.id limit 1) is null)
), held as materialized (
  select q.id, (select max(g.registered_at) from waggle.consumer_group g where g.queue_id = q.id) as registered_at
  from (select distinct m.queue_id from missing m order by 1) m
  cross join lateral (select q.id from waggle.queue q where q.id = m.queue_id limit 1 for key share) q
), made as (
  insert into waggle.partition (queue_id, name, created_at)
  select m.queue_id, m.name, greatest(clock_timestamp(), h.registered_at)
  from missing m join held h on h.id = m.queue_id
  order by m.queue_id, m.name
  on conflict (queue_id, name) do nothing
  returning id, queue_id, created_at
), seeded as (
  insert into waggle.cursor (partition_id, group_id, committed)
  select p.id, g.id, -1
  from made p
  cross join lateral (
    select g.id from waggle.consumer_group g
    where g.queue_id = p.queue_id and g.registered_at is not null
      and (g.start_mode = 0 or g.start_at is null or g.start_at <= p.created_at)
    limit $3::int for key share skip locked
  ) g
)
select p.id from made p
