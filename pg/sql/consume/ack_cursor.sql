-- AckSet: locks one cursor, waiting for it; the transaction locks no other. The queue's version tells whether its
-- options are those that the broker knows.
select c.id, c.committed, coalesce(c.batch_end, -1), c.lease,
       c.lease is not null and c.lease <> '00000000-0000-0000-0000-000000000000' and c.lease_expires_at > clock_timestamp(), c.retry, g.id, g.generation, g.conflation, q.version,
       c.failed_offset
from (
  select g.id, g.generation, g.conflation from waggle.consumer_group g
  where g.queue_id = $1 and g.name >= $3 and g.name <= $3 order by g.name desc limit 1
) g
cross join (select q.version from waggle.queue q where q.id = $1 limit 1) q
cross join lateral (
  select c.id, c.committed, c.batch_end, c.lease, c.lease_expires_at, c.retry,
         coalesce(c.isolated_offset, -1) as failed_offset
  from waggle.cursor c
  where c.partition_id = $2 and c.group_id >= g.id and c.group_id <= g.id order by c.group_id desc limit 1
  for no key update
) c
