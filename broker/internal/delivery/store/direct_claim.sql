-- Direct, under direct_lock.sql: leases new messages of group $1, as a change with token $5. It writes nothing unless they are the
-- next unread ones, none is open, no open message has one of their keys, and at most $8 messages are leased afterwards.
-- $9 to $12 have an entry for each message, and $13 to $16 for each partition. With a time in $16, the message must be the only one
-- of a segment with that time. In a routed group, $19 has each message's task, none of which has a limit.
with live as materialized (
  -- The cached rows $2 and those after ID $3. A scan of all would also visit the dead rows that an old snapshot keeps,
  -- and the planner may turn "= any" into such a scan.
  select m.partition_id, m.first_offset, m.members, m.leased, m.hashes
  from unnest($2::bigint[]) as i (id)
  cross join lateral (select m.* from waggle.open_message m where m.group_id = $1 and m.id = i.id limit 1) m
  union all
  select m.partition_id, m.first_offset, m.members, m.leased, m.hashes from waggle.open_message m where m.group_id = $1 and m.id > $3
  limit $4::int + 1
), input as materialized (
  select * from unnest($9::bigint[], $10::bigint[], $11::bytea[], $12::bytea[])
    with ordinality as i (partition_id, record_offset, hashes, key_hash, ord)
), reached as materialized (
  select c.place, i.first, i.count
  from unnest($13::bigint[], $14::bigint[], $15::int[], $16::timestamptz[]) as i (partition_id, first, count, created_at)
  cross join lateral (
    select c.ctid as place, greatest(c.committed, c.attempt_offset) + 1 as next from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= $1 and c.group_id <= $1
    order by c.group_id desc limit 1
  ) c
  where c.next = i.first
    and (i.created_at is null or (select s.created_at = i.created_at and s.count = 1 and s.body is not null from waggle.segment s
                                  where s.partition_id = i.partition_id and s.base_offset = i.first))
    and coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id), 0) <= i.first
    /*tracked and (select true from waggle.cancelled_message m
                   where m.group_id = $1 and m.partition_id = i.partition_id and m.record_offset >= i.first limit 1) is null tracked*/
), head as materialized (
  select coalesce(c.version, 0) as version, coalesce(c.last_id, 0) as last_id, clock_timestamp() as now
  from (select) one
  left join (select c.version, c.last_id from waggle.open_message_change c where c.group_id = $1 order by c.version desc limit 1) c on true
  where current_setting('waggle.direct')::boolean
    and (select count(*) from reached) = cardinality($13)
    and (select count(*) <= $4
            and coalesce(sum(octet_length(l.hashes) / 16) filter (where l.leased), 0) + cardinality($9) <= $8::int
         from live l)
    -- A match at another place in the hashes only leaves the claim to an ordinary round.
    and not exists (select from live l, input i where l.partition_id = i.partition_id and position(i.key_hash in l.hashes) > 0)
    -- After a seek back, an unread message can be open as a replay.
    and not exists (select from live l, input i
                    where l.partition_id = i.partition_id and l.first_offset = i.record_offset - i.record_offset % 64
                      and l.members & (1::bigint << (i.record_offset % 64)::int) <> 0)
), inserted as (
  insert into waggle.open_message (group_id, id, partition_id, first_offset, members, hashes, leased, rejected, attempts, failures,
                                   expiries, due_at, first_delivered_at, lease, last_error, stamp
                                   /*routed , task, task_value routed*/)
  select $1, h.last_id + i.ord, i.partition_id, i.record_offset - i.record_offset % 64, 1::bigint << (i.record_offset % 64)::int,
         i.hashes, true, false, 1, 0, 0, h.now + $7::interval, h.now, $6::uuid, '', h.now
         /*routed , ($19::text[])[i.ord], '' routed*/
  from head h, input i
), moved as (
  update waggle.cursor c
  set attempt_offset = r.first + r.count - 1, attempt = c.attempt + r.count, retry = c.retry + r.count,
      lease_expires_at = greatest(c.lease_expires_at, h.now + $7::interval)
  from head h, reached r
  where c.ctid = r.place
), trimmed as (
  -- As in trim_changes.sql: one change in $17 deletes as many, and keeps the last $18.
  delete from waggle.open_message_change c
  where c.ctid = any (array(
    select (select o.ctid from waggle.open_message_change o where o.group_id = $1 and o.version = v.version)
    from (select h.version + 2 - $18::int - generate_series(1, $17::int) as version
          from head h where (h.version + 1) % $17::int = 0) v))
)
insert into waggle.open_message_change (group_id, version, token, last_id, deleted)
select $1, h.version + 1, $5, h.last_id + cardinality($9), '{}' from head h
