-- CountedMessages: the counters of the partitions of queue $1, in the columns of count_messages. Locks nothing.
select s.queue_id, s.partition_id, 1::bigint, s.segments - s.gone_segments, s.messages - s.gone_messages, s.bytes - s.gone_bytes,
       s.pending, s.processing, greatest(s.messages - s.gone_messages - s.pending - s.processing, 0), s.consumed,
       (select count(*) from (select from waggle.dead_letter d where d.queue_id = p.queue_id and d.partition_id between p.id and p.id
                              order by d.partition_id, d.group_name) d),
       null::timestamptz, s.newest
from waggle.partition p
cross join lateral (select * from waggle.partition_stat s where s.partition_id = p.id limit 1) s
where p.queue_id = $1::bigint and s.counted_at is not null
