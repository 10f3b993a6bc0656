-- QueueDeferred: records that the message IDs $1 are at offsets $3 of partitions $2. It leaves out queues whose groups all use
-- partition delivery, since those have no jobs. Locks nothing.
with tracked as materialized (
  select p.id, q.tenant, q.name
  from waggle.partition p
  cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = p.queue_id limit 1) q
  where p.id = any ($2::bigint[])
    and (select bool_and(g.delivery = 'partition') from waggle.consumer_group g where g.queue_id = p.queue_id) is not true
)
insert into waggle.deferred_job (tenant, queue, message_id, ending, partition_id, record_offset, expires_at)
select t.tenant, t.name, i.message_id, 'stored', i.partition_id, i.record_offset, now() + interval '1 day'
from unnest($1::uuid[], $2::bigint[], $3::bigint[]) as i (message_id, partition_id, record_offset)
join tracked t on t.id = i.partition_id
on conflict do nothing
