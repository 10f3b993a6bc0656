-- ListGroups: the groups of tenant $1 with how far each is behind, in all of its queues, or in the one called $2. A
-- group that only pops single partitions is behind only where it has a cursor. Three index probes a partition, one more
-- where a group is several segments behind; locks nothing. How long a queue holds messages back does not count.
-- Key and message delivery are counted as in measure_lag.sql.
-- $3 limits the queues; see grant.Inspectable.
with groups as materialized (
  select g.id, g.queue_id, g.name, q.name as queue_name, g.registered_at, g.start_mode, g.start_at, g.conflation,
         greatest(case when jsonb_typeof(q.options -> 'delayedProcessing') = 'number' then (q.options ->> 'delayedProcessing')::float8 end,
                  case when jsonb_typeof(q.options -> 'windowBuffer') = 'number' then (q.options ->> 'windowBuffer')::float8 end, 0) as held,
         coalesce(nullif(g.delivery, 'unset'), 'partition') as delivery,
         g.max_in_flight, g.rate_per_second as rate, g.paused,
         to_jsonb(g.topics)::text as topics, g.filter,
         g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
  from (select * from waggle.queue where name = $2::text
        union all select * from waggle.queue where $2::text is null) q
  cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
  where q.tenant = $1
    and ($3::text[] is null or q.name like any ($3))
), sums as materialized (
  select g.id as group_id, count(c.id) as cursors, count(*) filter (where a.first < h.next) as behind,
         sum(h.next - greatest(a.first, case when g.id < 0 then c.attempt_offset - c.attempt + 1 end))
           filter (where a.first < h.next)::bigint as records,
         min(case when a.first >= h.base_offset then h.created_at
                  else (select s.created_at from waggle.segment s where s.partition_id = h.id and s.base_offset <= a.first
                        order by s.base_offset desc limit 1) end) filter (where a.first < h.next) as oldest
  from (
    select p.id, q.group_ids, q.registrations, f.live_offset, n.*
    from (select queue_id, array_agg(id) as group_ids, array_agg(registered_at) as registrations from groups group by queue_id) q
    cross join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                        where p.queue_id = q.queue_id order by p.name offset 0) p
    left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
    left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                       where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
    offset 0 -- one probe for all groups
  ) h
  cross join unnest(h.group_ids, h.registrations) as g (id, registered_at)
  left join lateral (select * from waggle.cursor c where c.partition_id = h.id and c.group_id = g.id limit 1) c on true
  cross join lateral (select greatest(c.committed + 1, h.live_offset, 0) as first) a
  where c.id is not null or g.registered_at is not null
  group by g.id
)
select g.name, g.queue_name, coalesce(s.cursors, 0), coalesce(s.behind, 0), coalesce(s.records, 0),
       greatest(extract(epoch from clock_timestamp() - s.oldest)::float8 - g.held, 0), g.registered_at, g.start_mode, g.start_at, g.conflation,
       g.delivery, g.max_in_flight, g.rate, g.paused, g.topics, g.filter,
       g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
from groups g
left join sums s on s.group_id = g.id
order by g.name, g.queue_name
