-- Gives the default tenant 50 * :scale of the other tenants' queues, and the queue "wide" with 5,000 * :scale partitions.

update waggle.queue set tenant = (select tenant from waggle.queue where name = 'model'), name = 'neighbour-' || id
where name like 'q_' and id % 10 = 0;

with queue as (
  insert into waggle.queue (tenant, name) select tenant, 'wide' from waggle.queue where name = 'model' returning id
), readers as (
  insert into waggle.consumer_group (queue_id, name, registered_at) select id, 'readers', now() from queue returning id
), partitions as (
  insert into waggle.partition (queue_id, name) select id, n from queue, generate_series(1, 5000 * :scale) n returning id
), starts as (
  insert into waggle.log_start (partition_id, live_offset) select id, 0 from partitions
)
insert into waggle.cursor (partition_id, group_id, committed) select p.id, g.id, -1 from partitions p, readers g;
