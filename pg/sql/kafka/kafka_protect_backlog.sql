-- Configure, under the lock of queue $1, when it gets completed retention: in each partition where no group has more than the cursor
-- of a Kafka assignment, moves those cursors to the log's start. They were put at its end, and retention would delete the unread
-- backlog. See seed_cursors.sql. Locks cursors in (partition, group) order.
with seeds as materialized (
  select c.id, coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0) - 1 as committed
  from (select p.id from waggle.partition p where p.queue_id = $1 order by p.id + 0 offset 0) p
  cross join lateral (
    select c.id from waggle.cursor c
    where c.partition_id = p.id and c.kafka_offset = -1 and c.kafka_committed = c.committed
    order by c.group_id for no key update
  ) c
  where (select bool_and((o.kafka_offset = -1 and o.kafka_committed = o.committed) is true)
         from waggle.cursor o where o.partition_id = p.id)
)
update waggle.cursor c set committed = s.committed, kafka_committed = s.committed
from seeds s where c.id = any (array[s.id])
