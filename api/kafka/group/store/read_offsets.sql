-- Offsets: those of group $2 of tenant $1 in the queues $3, or in all topics if $3 is null. The exact offset and its metadata
-- count until something else moves the cursor. A seek can put it before the log's start, where clients would reset their
-- position, so the start is reported instead. Partitions that Kafka cannot see are left out: $4 is the default number.
-- The last column sums the sizes so far, and rows end after the first one that exceeds $5. Locks nothing.
with topics as (
  select unnest($3::text[]) as name
  union
  select t.name from waggle.queue t where $3::text[] is null and t.tenant = $1 and t.options @> '{"kafka": true}'
), offsets as (
  select q.name as topic, n.number,
         case when c.kafka_committed = c.committed then c.kafka_offset
              else greatest(c.committed + 1, (select l.live_offset from waggle.log_start l where l.partition_id = p.id)) end as next,
         -- See commit_cursors.sql.
         case when c.kafka_committed = c.committed and c.kafka_offset >= 0 and c.attempt < 0 then -c.attempt else -1 end as epoch,
         coalesce(case when c.kafka_committed = c.committed then c.kafka_metadata end, '') as metadata
  from topics t
  cross join lateral (select q.id, q.name, q.options from waggle.queue q where q.tenant = $1 and q.name = t.name limit 1) q
  cross join lateral (select g.id, g.queue_id from waggle.consumer_group g where g.queue_id = q.id and g.name = $2 limit 1) g
  cross join lateral (select p.id, p.name from waggle.partition p where p.queue_id = g.queue_id offset 0) p
  cross join lateral (select case when p.name ~ '^(0|[1-9][0-9]{0,3})$' then p.name::int end as number) n
  cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c
  where n.number < case when jsonb_typeof(q.options -> 'keyPartitions') = 'number' then (q.options ->> 'keyPartitions')::numeric
                        else $4::int end
), sized as (
  select o.*, s.size, sum(s.size) over (order by o.topic, o.number) as total
  from offsets o cross join lateral (select 64 + length(o.topic) + length(o.metadata) as size) s
)
select s.topic, s.number, s.next, s.epoch, s.metadata, s.total
from sized s where s.total - s.size <= $5::bigint order by s.topic, s.number
