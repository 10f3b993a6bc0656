-- Offsets: those of group $2 of tenant $1 in the queues $3, or in all topics if $3 is null. The exact offset and its metadata
-- count until something else moves the cursor. A seek can put it before the log's start, where clients would reset their
-- position, so the start is reported instead. Partitions that Kafka cannot see are left out: $4 is the default number.
-- The last column sums the sizes so far, and rows end after the first one that exceeds $5. Locks nothing.
with offsets as (
  select q.name as topic, n.number,
         case when c.kafka_committed = c.committed then c.kafka_offset
              else greatest(c.committed + 1, (select l.live_offset from waggle.log_start l where l.partition_id = p.id)) end as next,
         coalesce(case when c.kafka_committed = c.committed then c.kafka_metadata end, '') as metadata
  from waggle.queue q
  join waggle.consumer_group g on g.queue_id = q.id and g.name = $2
  join waggle.partition p on p.queue_id = q.id
  cross join lateral (select case when p.name ~ '^(0|[1-9][0-9]{0,3})$' then p.name::int end as number) n
  cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c
  where q.tenant = $1 and (q.name = any ($3::text[]) or $3::text[] is null and q.options @> '{"kafka": true}')
    and n.number < case when jsonb_typeof(q.options -> 'keyPartitions') = 'number' then (q.options ->> 'keyPartitions')::numeric
                        else $4::int end
), sized as (
  select o.*, s.size, sum(s.size) over (order by o.topic, o.number) as total
  from offsets o cross join lateral (select 64 + length(o.topic) + length(o.metadata) as size) s
)
select s.topic, s.number, s.next, s.metadata, s.total from sized s where s.total - s.size <= $5::bigint order by s.topic, s.number
