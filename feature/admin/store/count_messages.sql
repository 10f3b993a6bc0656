-- CountMessages: what the logs of queues $1 retain and how far it has been consumed, by partition if $2, else summed
-- up by queue. Reads no body: octet_length of an external value is in its pointer. Locks nothing.
--
-- Counts by partition start from partition_stat, and add the segments that the statistics pass has not counted yet. They are
-- exact, because retention and compaction correct those counters in their own transactions. Counters with another log start
-- are ignored. Sums by queue read every segment row, and so can verify the counters.
--
-- A message is judged by the named groups where there are any, else by queue mode: outstanding until all of them have
-- consumed it, processing while it is inside a live lease of one of them. A group that pops single partitions only has
-- a say where it has a cursor; a registered one without a cursor has yet to read the whole partition.
--
-- Key and message delivery are counted as in measure_lag.sql. Cursors do not say which messages are open, so where such a
-- group shares a partition with others, the counts are those of the group with the most.
--
-- Compaction leaves rows without a body between the others. They are no messages, so no count exceeds messages.
--
-- stored_bytes is the size of a body that is in the object store.
with logs as (
  select p.id, p.queue_id, q.group_ids, q.named, q.registered,
         coalesce(k.segments - k.gone_segments, 0) + added.segments as segments,
         coalesce(k.messages - k.gone_messages, 0) + added.messages as messages,
         case when k.segments > k.gone_segments then k.bytes - k.gone_bytes else 0 end + added.bytes as bytes,
         coalesce(oldest.first, 0) as first, coalesce(newest.next, 0) as next,
         oldest.created_at as oldest, newest.created_at as newest,
         (select count(*) from (select from waggle.dead_letter d where d.queue_id = p.queue_id and d.partition_id between p.id and p.id
                                order by d.partition_id, d.group_name) d) as letters
  from unnest($1::bigint[]) as i (id)
  cross join lateral (
    select array_agg(g.id) as group_ids, array_agg(g.name <> '__QUEUE_MODE__') as named,
           array_agg(g.registered_at is not null) as registered
    from waggle.consumer_group g where g.queue_id = i.id
  ) q
  cross join lateral (select p.id, p.queue_id from waggle.partition p where p.queue_id = i.id order by p.name offset 0) p
  left join lateral (
    -- The log may start inside a segment.
    select f.live_offset, (select s.base_offset from waggle.segment s where s.partition_id = p.id and s.base_offset <= f.live_offset
                           order by s.base_offset desc limit 1) as base_offset
    from waggle.log_start f where f.partition_id = p.id limit 1
  ) f on true
  left join lateral (
    select * from waggle.partition_stat k where k.partition_id = p.id and k.start = coalesce(f.live_offset, 0) and $2::boolean limit 1
  ) k on true
  left join lateral (
    select s.base_offset, greatest(s.base_offset, f.live_offset) as first, s.created_at from waggle.segment s
    where s.partition_id = p.id and s.base_offset >= coalesce(f.base_offset, 0) and s.body is not null
    order by s.base_offset limit 1
  ) oldest on true
  left join lateral (
    select s.base_offset + s.count as next, s.created_at from waggle.segment s
    where s.partition_id = p.id and s.base_offset >= oldest.base_offset and s.body is not null
    order by s.base_offset desc limit 1
  ) newest on true
  cross join lateral (
    select count(*) as segments, coalesce(sum(s.base_offset + s.count - greatest(s.base_offset, f.live_offset)), 0) as messages,
           coalesce(sum(coalesce(s.stored_bytes, octet_length(s.body))), 0) as bytes
    from waggle.segment s
    where newest.next > coalesce(k.next, 0) and s.partition_id = p.id and s.body is not null
      and s.base_offset >= greatest(k.next, oldest.base_offset) and s.base_offset < newest.next
  ) added
),
counted as materialized (
  select l.id, l.queue_id, l.segments, l.messages, l.bytes, l.oldest, l.newest, l.letters, coalesce(s.committed, -1) + 1 as consumed,
         least(greatest(l.next - greatest(coalesce(s.settled, -1) + 1, l.first), 0), l.messages) as outstanding,
         least(greatest((select sum(upper(r) - lower(r))
                         from unnest(s.leased * int8multirange(int8range(l.first, l.next))) r), s.in_flight, 0),
               l.messages) as processing
  from logs l
  cross join lateral (
    select min(committed) as committed, min(settled) as settled, max(in_flight) as in_flight,
           range_agg(int8range(committed + 1, leased_to + 1)) filter (where leased_to > committed) as leased
    from (
      select g.named = bool_or(g.named) over () as judges, coalesce(c.committed, -1) as committed,
             case when c.lease_expires_at > now() then c.batch_end end as leased_to,
             greatest(c.committed, case when g.id < 0 then c.attempt_offset - c.attempt end, -1) as settled,
             case when g.id < 0 and c.lease_expires_at > now() then least(c.retry, c.attempt_offset + 1 - l.first) end as in_flight
      from unnest(l.group_ids, l.named, l.registered) as g (id, named, registered)
      left join lateral (select * from waggle.cursor c where c.partition_id = l.id and c.group_id = g.id limit 1) c on true
      where c.id is not null or g.registered
    ) marks
    where judges
  ) s
)
select queue_id, case when $2 then id else 0 end as partition_id, count(*) as partitions,
       sum(segments)::bigint, sum(messages)::bigint, sum(bytes)::bigint,
       sum(greatest(outstanding - processing, 0))::bigint as pending,
       sum(processing)::bigint, sum(greatest(messages - outstanding, 0))::bigint as completed,
       sum(consumed)::bigint, sum(letters)::bigint, min(oldest), max(newest)
from counted
group by 1, 2
