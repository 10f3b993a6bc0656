-- PeekCursors: what ack_cursor.sql reads, for many cursors and without a lock: to resolve offsets that the flush checks
-- again.
select i.ord::int - 1, c.id, c.committed, coalesce(c.batch_end, -1), c.lease,
       c.lease is not null and c.lease <> '00000000-0000-0000-0000-000000000000' and c.lease_expires_at > clock_timestamp(), c.retry, g.id, g.generation, g.conflation,
       c.failed_offset
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (queue_id, partition_id, ord)
cross join lateral (
  select g.id, g.generation, g.conflation from waggle.consumer_group g
  where g.queue_id = i.queue_id and g.name >= $3 and g.name <= $3 order by g.name desc limit 1
) g
cross join lateral (
  select c.id, c.committed, c.batch_end, c.lease, c.lease_expires_at, c.retry,
         coalesce(c.isolated_offset, -1) as failed_offset
  from waggle.cursor c
  where c.partition_id = i.partition_id and c.group_id >= g.id and c.group_id <= g.id order by c.group_id desc limit 1
) c
