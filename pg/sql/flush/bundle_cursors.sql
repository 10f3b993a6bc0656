-- Bundle: locks the cursors of (queue, partition, group name), waiting for them, in (partition, group) order, after the
-- partitions. A cursor that does not exist is missing from the answer. The queue's version tells whether its options are
-- those that the broker knows.
with input as materialized (
  select * from unnest($1::bigint[], $2::bigint[], $3::text[]) with ordinality as i (queue_id, partition_id, name, ord)
), locked as materialized (
  select i.ord, i.group_id, i.generation, i.conflation, i.version, c.*
  from (
    select i.ord, i.partition_id, g.id as group_id, g.generation, g.conflation, q.version
    from input i
    cross join lateral (select q.version from waggle.queue q where q.id = i.queue_id limit 1) q
    cross join lateral (
      select g.id, g.generation, g.conflation from waggle.consumer_group g
      where g.queue_id = i.queue_id and g.name >= i.name and g.name <= i.name order by g.name desc limit 1
    ) g
    order by i.partition_id, g.id
  ) i
  cross join lateral (
    select c.id, c.committed, c.batch_end, c.lease, c.lease_expires_at, c.retry,
           coalesce(c.isolated_offset, -1) as failed_offset
    from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
    order by c.group_id desc limit 1
    for no key update
  ) c
)
select l.ord::int - 1, l.id, l.committed, coalesce(l.batch_end, -1), l.lease,
       coalesce(l.lease <> '00000000-0000-0000-0000-000000000000' and l.lease_expires_at > clock_timestamp(), false), l.retry, l.group_id, l.generation, l.conflation,
       l.version, l.failed_offset
from locked l
