-- CountSQSMessages: the visible, leased and delayed messages of queue $1 for its group named $2, given a delayedProcessing of $3
-- seconds. If $5, the delayed ones include the held timers of tenant $6 and queue name $7, whose key prefix $8 ends below $9.
-- Firing moves a message from its timer to the log in one transaction, so one statement counts it once. Always returns one row.
-- A cancelled message counts only while it is leased. Locks nothing.
--
-- What the group has not read is a range of offsets in each partition, and what it has read but not settled is in open_message
-- (schema step 16), so the cost grows with the partitions and the open messages, and with the logarithm of the backlog. Only a
-- compacted queue ($4) has its unread segment rows scanned, because some of them are gaps. That flag is a parameter so that the
-- planner drops the scan otherwise: its estimated cost would start JIT compilation.
with recursive consumer as materialized (
  select g.id, case when g.registered_at is not null and g.start_mode <> 0 then g.start_at end as start_at
  from waggle.consumer_group g where g.queue_id = $1::bigint and g.name = $2::text
), logs as materialized (
  -- [first, next) is unread. The group has partition delivery, and so a lease in its cursor, only if HTTP has made it so.
  select p.id, c.committed is null as unseeded, coalesce(n.next, 0) as next, n.created_at as appended_at,
         greatest(c.committed + 1, c.read + 1, c.leased_to + 1, f.live_offset, 0) as first,
         greatest(c.leased_to + 1 - greatest(c.committed + 1, f.live_offset), 0) as leased
  from waggle.partition p
  left join lateral (
    select c.committed, case when c.group_id < 0 then c.attempt_offset end as read,
           case when c.group_id > 0 and c.lease_expires_at > now() then c.batch_end end as leased_to
    from waggle.cursor c where c.partition_id = p.id and c.group_id = (select id from consumer) limit 1
  ) c on true
  left join lateral (select f.live_offset from waggle.log_start f where f.partition_id = p.id limit 1) f on true
  left join lateral (
    select s.base_offset + s.count as next, s.created_at from waggle.segment s
    where s.partition_id = p.id order by s.base_offset desc limit 1
  ) n on true
  where p.queue_id = $1::bigint
), halving as (
  -- Times do not fall within a partition, so a binary search finds the first unread offset from a given time on: it is in
  -- [low, high]. One search finds where the delayed messages begin, another where a group without a cursor would start.
  select l.id, t.is_start, t.at, case when l.appended_at < t.at then l.next else l.first end as low, l.next as high
  from logs l
  cross join lateral (
    select false as is_start, now() - $3::int * interval '1 second' as at where $3::int > 0
    union all
    select true, g.start_at from consumer g where l.unseeded and g.start_at is not null
  ) t
  where l.first < l.next
  union all
  select h.id, h.is_start, h.at,
         case when m.created_at >= h.at then h.low else (h.low + h.high) / 2 + 1 end,
         case when m.created_at >= h.at then (h.low + h.high) / 2 else h.high end
  from halving h
  left join lateral (
    select s.created_at from waggle.segment s
    where s.partition_id = h.id and s.base_offset <= (h.low + h.high) / 2 order by s.base_offset desc limit 1
  ) m on true
  where h.low < h.high
), bounds as (
  select l.id, l.next, greatest(l.first, h.start) as first, greatest(l.first, h.start, coalesce(h.ripe, l.next)) as ripe
  from logs l
  left join (
    select id, max(low) filter (where is_start) as start, max(low) filter (where not is_start) as ripe
    from halving group by id
  ) h on h.id = l.id
), unread as (
  select r.state, greatest(r.high - r.low - coalesce(gaps.offsets, 0) - (
           select count(*) from waggle.cancelled_message m
           where m.group_id = (select id from consumer) and m.partition_id = b.id and m.record_offset >= r.low and m.record_offset < r.high
         ), 0) as messages
  from bounds b
  cross join lateral (values ('visible', b.first, b.ripe), ('delayed', b.ripe, b.next)) as r (state, low, high)
  cross join lateral (
    select sum(greatest(least(s.base_offset + s.count, r.high) - greatest(s.base_offset, r.low), 0)) as offsets
    from waggle.segment s
    where $4::boolean and s.partition_id = b.id and s.body is null and s.base_offset < r.high
      and s.base_offset >= coalesce((select max(e.base_offset) from waggle.segment e
                                     where e.partition_id = b.id and e.base_offset <= r.low), 0)
  ) gaps
  where r.low < r.high
), opened as (
  -- An expired lease counts as visible, although its row stays leased until a round notices. The shift drops the members that
  -- retention has removed.
  select case when o.due_at is null or o.due_at <= now() then 'visible' when o.leased then 'leased' else 'delayed' end as state,
         bit_count(o.members::bit(64) >> case when o.replayed then 0
                                              else least(greatest(f.live_offset - o.first_offset, 0), 64)::int end) as messages
  from waggle.open_message o
  left join lateral (select f.live_offset from waggle.log_start f where f.partition_id = o.partition_id limit 1) f on true
  where o.group_id = (select id from consumer) and not (o.cancelled and o.due_at <= now())
), counted as (
  select state, messages from unread
  union all
  select state, messages from opened
  union all
  select 'leased', leased from logs
  union all
  -- Replayed dead letters that are not open messages yet.
  select 'visible', count(*) from (
    select from waggle.replay r where r.queue_id = $1::bigint and r.group_name = $2::text and r.due_at is not null order by r.due_at
  ) r
  union all
  select 'delayed', count(*) from waggle.timer t
  where $5::boolean and t.tenant = $6::uuid and t.queue = $7::text and t.timer_key > $8::text and t.timer_key < $9::text
    and t.timer_key = $8::text || t.message_id::text
)
select coalesce(sum(messages) filter (where state = 'visible'), 0)::bigint,
       coalesce(sum(messages) filter (where state = 'leased'), 0)::bigint,
       coalesce(sum(messages) filter (where state = 'delayed'), 0)::bigint
from counted
