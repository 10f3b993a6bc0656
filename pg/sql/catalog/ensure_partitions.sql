-- EnsurePartitions: makes missing partitions in (queue, name) order, under the locks of lock_queues.sql. One that is made after a group
-- was registered says so, even if the clock was set back meanwhile: seed_cursors.sql relies on it.
with newest as materialized (
  select g.queue_id, max(g.registered_at) as registered_at from waggle.consumer_group g
  where g.queue_id = any ($3::bigint[]) group by g.queue_id
)
insert into waggle.partition (queue_id, name, created_at)
select i.queue_id, i.name, greatest(clock_timestamp(), (select n.registered_at from newest n where n.queue_id = i.queue_id))
from unnest($1::bigint[], $2::text[]) as i (queue_id, name)
where i.queue_id = any ($3::bigint[])
order by i.queue_id, i.name
on conflict (queue_id, name) do nothing
