-- Measure, Pauses: for each group that $1, $2 and $3 name by tenant, queue and name: the seconds for which its longest-waiting
-- due message has waited, its paused tasks, and how many open messages only those pauses hold. $4 is the group that has tasks.
-- The seconds are null unless a task is paused or, with $5, a message has been postponed. Finding that out takes one probe a
-- partition, or one pass over the open rows, and only such groups get a second pass.
-- Cursors are read as in measure_lag.sql. Needs schema step 25. Locks nothing.
select case when m.measured then greatest(extract(epoch from clock_timestamp() - m.since)::float8, 0) end,
       g.paused, coalesce(m.paused_ready, 0)
from unnest($1::uuid[], $2::text[], $3::text[]) with ordinality as asked (tenant, queue, name, position)
left join lateral (
  select g.id, g.queue_id, g.name, g.registered_at, g.delivery = 'key' as keyed,
         make_interval(secs => greatest(
           case when jsonb_typeof(q.options -> 'delayedProcessing') = 'number' then (q.options ->> 'delayedProcessing')::float8 end,
           case when jsonb_typeof(q.options -> 'windowBuffer') = 'number' then (q.options ->> 'windowBuffer')::float8 end, 0)) as held,
         case when g.id < 0 and g.name = $4::text then
           coalesce(/*tasks (select array_agg(t.name) from waggle.task t where t.queue_id = q.id and t.paused), tasks*/ null::text[])
         end as paused
  from (select * from waggle.queue q where q.tenant = any (array[asked.tenant]) and q.name = asked.queue order by q.tenant limit 1) q
  cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = asked.name limit 1) g
  offset 0
) g on true
left join lateral (
  -- Only the earliest open message of a key can wait for a worker. The others wait for that message.
  with heads as materialized (
    select distinct on (o.partition_id, k.key, case when k.key is null then k.record_offset end)
           o.partition_id, k.record_offset, o.replayed, o.since, o.waits, o.paused
    from (
      select o.partition_id, o.first_offset, o.hashes, o.replayed, reverse(o.members::bit(64)::text) as bits, f.live_offset,
             -- A message that has been postponed waits from the end of its delay, or from its new lease.
             case when not o.leased then o.due_at when o.rejected then o.stamp end as since,
             not o.leased and (o.due_at > now()) is true as waits,
             false /*tasks or (o.task = any (g.paused)) is true and (o.due_at > now()) is not true tasks*/ as paused
      from waggle.open_message o
      left join lateral (select * from waggle.log_start f where f.partition_id = o.partition_id limit 1) f on true
      where o.group_id = g.id
        -- A delayed message without a key holds up no other.
        and (not o.leased and o.due_at > now()
             and (not g.keyed or length(o.hashes) = 16 and substr(o.hashes, 1, 8) = int8send(0))) is not true
      offset 0
    ) o
    cross join generate_series(strpos(o.bits, '1') - 1, length(rtrim(o.bits, '0')) - 1) as member (n)
    cross join lateral (
      select o.first_offset + n as record_offset,
             case when g.keyed then nullif(substr(o.hashes, 16 * length(replace(left(o.bits, n), '0', '')) + 1, 8), int8send(0)) end as key
    ) k
    where substr(o.bits, n + 1, 1) = '1' and (o.replayed or k.record_offset >= coalesce(o.live_offset, 0))
    order by o.partition_id, k.key, case when k.key is null then k.record_offset end, k.record_offset
  ), due as (
    select * from heads where not waits and not paused
  ), partitions as materialized (
    -- The nil lease is a retry delay of partition delivery. It excuses the first message, but not those that it blocks.
    select p.id, n.next, greatest(c.committed + 1, case when g.id < 0 then c.attempt_offset + 1 end, f.live_offset, 0) as first,
           case when c.lease = '00000000-0000-0000-0000-000000000000' then c.lease_expires_at end as retry_at
    from (select p.id, p.name from waggle.partition p where p.queue_id = g.queue_id order by p.name offset 0) p
    cross join lateral (select s.base_offset + s.count as next from waggle.segment s
                        where s.partition_id = p.id order by s.base_offset desc limit 1) n
    left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
    left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
    where (c.id is not null or g.registered_at is not null)
      -- The pattern is taskinfo.OwnerOf.
      and (substring(p.name from '^task(?:\.(?:[1-5]?[0-9]|6[0-3])|=[0-9a-fA-F]{16})?:(.+)$') = any (g.paused)) is not true
  ), pushed as (
    select partition_id, min(record_offset) as record_offset from due where since is null and not replayed group by partition_id
    union all
    select id, first + (retry_at is not null)::int from partitions where first + (retry_at is not null)::int < next
  )
  select true as measured, (select count(*) from heads where paused) as paused_ready, least(
    (select min(since) from due),
    (select min(retry_at) from partitions where first < next),
    (select min(s.created_at) + g.held from pushed
     cross join lateral (select s.created_at from waggle.segment s
                         where s.partition_id = pushed.partition_id and s.base_offset <= pushed.record_offset
                         order by s.base_offset desc limit 1) s),
    (select min(r.replayed_at) from due
     cross join lateral (select r.replayed_at from waggle.replay r
                         where r.partition_id = due.partition_id and r.group_name = g.name
                           and r.record_offset between due.record_offset and due.record_offset
                         order by r.record_offset limit 1) r
     where due.replayed and due.since is null),
    (select min(case when r.attempts > (r.lease is not null)::int then r.due_at else r.replayed_at end)
     from (select r.attempts, r.lease, r.due_at, r.replayed_at from waggle.replay r
           where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at <= now() order by r.due_at offset 0) r)
  ) as since
  where g.paused is not null or $5::boolean and case when g.id < 0 then
    (select true from waggle.open_message o
     where o.group_id = g.id and (o.rejected or not o.leased and o.due_at is not null) limit 1)
  else
    (select true from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name and r.due_at > now()
     order by r.due_at limit 1)
    or (select true from (select p.id from waggle.partition p where p.queue_id = g.queue_id order by p.name offset 0) p
        cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c
        where c.lease = '00000000-0000-0000-0000-000000000000' limit 1)
  end
  offset 0
) m on true
order by asked.position
