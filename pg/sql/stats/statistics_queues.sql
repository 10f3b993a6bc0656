-- QueueCounts: the counters of queues $1 as of the last pass. Consecutive IDs share an index scan. Locks nothing.
select queue_id, partitions, segments, messages, bytes, pending, processing, consumed
from unnest((select range_agg(int8range(id, id + 1)) from unnest($1::bigint[]) id)) run
cross join lateral (select * from waggle.queue_stat where queue_id >= lower(run) and queue_id < upper(run) offset 0) s
