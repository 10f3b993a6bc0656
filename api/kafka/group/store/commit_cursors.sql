-- Commit, under commit_lock.sql: writes the offsets $4 and metadata $5 to the cursors of group $1 in the partitions ($2, $3),
-- and ends their leases. A cursor stops at the log's end, and a negative offset leaves it where it is. It creates no cursor, and
-- may skip one that is newer than the lock. Returns the position and partition ID of each offset that was written, and the
-- records that it passed. A first commit that lies before the seeded cursor is counted from the log start.
--
-- The leader epochs $6 are stored in attempt, negated. That column counts deliveries only while attempt_offset is not negative.
-- Claims, seeks and the commits of every release overwrite it, so an epoch cannot outlast its offset.
with wanted as materialized (
  select i.n, i.next, i.metadata, i.epoch, p.id as partition_id, g.id as group_id,
         coalesce((select s.base_offset + s.count from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1), 0) as log_end
  from unnest($2::bigint[], $3::int[], $4::bigint[], $5::bytea[], $6::int[])
    with ordinality as i (queue_id, number, next, metadata, epoch, n)
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = i.queue_id and g.name = $1 limit 1) g
  cross join lateral (select p.id from waggle.partition p where p.queue_id = i.queue_id and p.name = i.number::text limit 1) p
  where g.id > 0
), held as materialized (
  select w.n, w.next, w.metadata, w.epoch, c.place,
         case when w.next < 0 then c.committed else least(w.next, w.log_end) - 1 end as committed,
         c.committed as previous, c.kafka_offset < 0 as is_first
  from wanted w
  cross join lateral (
    select c.ctid as place, c.committed, c.kafka_offset from waggle.cursor c
    where c.partition_id = w.partition_id and c.group_id >= w.group_id and c.group_id <= w.group_id order by c.group_id desc limit 1
    for no key update skip locked
  ) c
)
update waggle.cursor c
set committed = h.committed, kafka_committed = h.committed, kafka_offset = h.next, kafka_metadata = h.metadata,
    batch_end = null, lease = null, lease_expires_at = null, attempt_offset = -1, attempt = -h.epoch, retry = 0
from held h
where c.ctid = h.place
returning h.n - 1, c.partition_id,
  greatest(h.committed - case when h.is_first and h.committed < h.previous
    then coalesce((select l.live_offset from waggle.log_start l where l.partition_id = c.partition_id), 0) - 1
    else h.previous end, 0)
