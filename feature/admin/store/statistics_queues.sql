-- QueueCounts: the counters of queues $1 as of the last pass. Consecutive IDs share an index scan. Locks nothing.
-- suspended_bytes has no table name, so that it is 0 before its migration.
select s.*
from unnest((select range_agg(int8range(id, id + 1)) from unnest($1::bigint[]) id)) run
cross join (select 0::bigint as suspended_bytes) absent
cross join lateral (
  select queue_id, partitions, segments, messages, bytes, pending, processing, consumed, suspended_bytes
  from waggle.queue_stat where queue_id >= lower(run) and queue_id < upper(run) offset 0
) s
