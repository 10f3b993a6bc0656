-- MeasureLag: for every queue and group, how many records the group has still to consume and for how many seconds
-- the oldest of them could have been given out: a queue may hold messages back (delayedProcessing, windowBuffer). The $1 groups longest behind, each row with the number of all. One pass over partitions and
-- cursors with two index probes a partition: meant for every half minute. Locks nothing.
-- $2 has the IDs of the queues to read, or is null for all.
--
-- A group without a cursor in a partition has yet to read all of it, unless it is one that only pops single
-- partitions: then that partition is none of its business.
--
-- A group with key or message delivery (a negative ID, see schema step 16) settles messages out of order. Its oldest
-- unfinished message follows committed, and it has as many left as if its cursor stood at attempt_offset - attempt.
-- scans consumer_group: without $2, the result covers every group
-- scans partition: likewise
-- scans cursor: likewise
with heads as materialized (
  select p.id, p.queue_id, coalesce(f.live_offset, 0) as first, n.next
  from waggle.partition p
  join lateral (select s.base_offset + s.count as next from waggle.segment s
                where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  left join waggle.log_start f on f.partition_id = p.id
  where p.queue_id in (select queue_id from waggle.consumer_group) and ($2::bigint[] is null or p.queue_id = any ($2))
),
behind as (
  select g.id as group_id, h.id as partition_id, h.next, greatest(coalesce(c.committed, -1) + 1, h.first) as first,
         case when g.id < 0 then c.attempt_offset - c.attempt end as settled
  from heads h
  join waggle.consumer_group g on g.queue_id = h.queue_id
  left join waggle.cursor c on c.partition_id = h.id and c.group_id = g.id
  where (c.id is not null or g.registered_at is not null)
    and greatest(coalesce(c.committed, -1) + 1, h.first) < h.next
),
lags as (
  select b.group_id, sum(b.next - greatest(b.first, b.settled + 1))::bigint as records,
         extract(epoch from clock_timestamp() - min(o.created_at))::float8 as age
  from behind b
  join lateral (select s.created_at from waggle.segment s
                where s.partition_id = b.partition_id and s.base_offset <= b.first
                order by s.base_offset desc limit 1) o on true
  group by b.group_id
)
select q.tenant, q.name, g.name, coalesce(l.records, 0), greatest(coalesce(l.age - h.seconds, 0), 0), count(*) over ()
from waggle.consumer_group g
join waggle.queue q on q.id = g.queue_id
cross join lateral (
  select greatest(
    case when jsonb_typeof(q.options -> 'delayedProcessing') = 'number' then (q.options ->> 'delayedProcessing')::float8 end,
    case when jsonb_typeof(q.options -> 'windowBuffer') = 'number' then (q.options ->> 'windowBuffer')::float8 end, 0) as seconds
) h
left join lags l on l.group_id = g.id
where $2::bigint[] is null or g.queue_id = any ($2)
order by 5 desc, 4 desc, g.id
limit $1
