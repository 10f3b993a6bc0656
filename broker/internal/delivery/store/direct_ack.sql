-- Direct, under direct_lock.sql: completes leased messages of group $1, as a change with token $5. It deletes the rows $6, of which
-- the first ones are replaced with the members $7 and hashes $8, and summarizes partitions $9 as write_cursors.sql does. It writes
-- nothing unless all those rows still exist and their leases have not expired. The setting tells insert_history.sql that it has.
with live as materialized (
  -- The same rows as in direct_claim.sql.
  select m.place, m.partition_id, m.first_offset, m.members, m.leased, m.replayed, m.due_at,
         array_position($6::bigint[], m.id) as ord
  from unnest($2::bigint[]) as i (id)
  cross join lateral (select m.ctid as place, m.* from waggle.open_message m where m.group_id = $1 and m.id = i.id limit 1) m
  union all
  select m.ctid, m.partition_id, m.first_offset, m.members, m.leased, m.replayed, m.due_at, null
  from waggle.open_message m where m.group_id = $1 and m.id > $3
  limit $4::int + 1
), head as materialized (
  select c.version, c.last_id from waggle.open_message_change c
  where c.group_id = $1 and current_setting('waggle.direct')::boolean
    and (select count(*) <= $4 and count(l.ord) filter (where l.due_at > clock_timestamp()) = cardinality($6) from live l)
  order by c.version desc limit 1
), deleted as (
  delete from waggle.open_message m using head h, live l where l.ord is not null and m.ctid = l.place
  returning m.*, l.ord, h.last_id
), inserted as (
  insert into waggle.open_message (group_id, id, partition_id, first_offset, members, hashes, leased, rejected, attempts, failures,
                                   expiries, due_at, first_delivered_at, lease, last_error, stamp
                                   /*tracked , cancelled, redelivered_at tracked*/ /*routed , task, task_value routed*/)
  select $1, d.last_id + d.ord, d.partition_id, d.first_offset, ($7::bigint[])[d.ord], ($8::bytea[])[d.ord], true, d.rejected,
         d.attempts, d.failures, d.expiries, d.due_at, d.first_delivered_at, d.lease, d.last_error, d.stamp
         /*tracked , d.cancelled, d.redelivered_at tracked*/ /*routed , d.task, d.task_value routed*/
  from deleted d where d.ord <= cardinality($7::bigint[])
), summary as materialized (
  select c.place, s.*
  from head h, unnest($9::bigint[]) as i (partition_id)
  cross join lateral (
    select c.ctid as place from waggle.cursor c
    where c.partition_id = i.partition_id and c.group_id >= $1 and c.group_id <= $1
    order by c.group_id desc limit 1
  ) c
  cross join lateral (
    select min(l.first_offset + 64 - length(rtrim(l.bits::text, '0'))) as lowest_open,
           sum(bit_count(l.bits)::int) as open, sum(bit_count(l.bits)::int) filter (where l.leased) as leased
    from (select l.first_offset, l.leased, (case when l.ord is null then l.members else ($7::bigint[])[l.ord] end)::bit(64) as bits
          from live l where l.partition_id = i.partition_id and not l.replayed) l
  ) s
), moved as (
  update waggle.cursor c
  set committed = greatest(c.committed, coalesce(s.lowest_open - 1, c.attempt_offset)),
      attempt = coalesce(s.open, 0), retry = coalesce(s.leased, 0),
      lease_expires_at = case when s.leased > 0 then c.lease_expires_at end
  from summary s
  where c.ctid = s.place
), trimmed as (
  -- As in trim_changes.sql: one change in $10 deletes as many, and keeps the last $11.
  delete from waggle.open_message_change c
  where c.ctid = any (array(
    select (select o.ctid from waggle.open_message_change o where o.group_id = $1 and o.version = v.version)
    from (select h.version + 2 - $11::int - generate_series(1, $10::int) as version
          from head h where (h.version + 1) % $10::int = 0) v))
)
insert into waggle.open_message_change (group_id, version, token, last_id, deleted)
select $1, h.version + 1, $5, h.last_id + cardinality($7::bigint[]), $6 from head h
returning set_config('waggle.acked', token::text, true)
