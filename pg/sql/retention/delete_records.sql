-- DeleteRecords, after flush_lock_wait and retention_counters: raises the log start of partition $1 towards offset $2.
-- An offset beyond the end changes nothing. Answers the new start, the end, and how far the start has moved.
--
-- Segments that end at or below the new start lose their bodies; retention deletes the rows once their IDs have expired.
-- After $3 segments the start stops at the last of them, so no row below the start keeps a body. A segment that holds the
-- new start stays as it is. The statistics count the partition again, because their start no longer matches.
--
-- Locks segment rows, log_start, then cursors in group order. Cursors move as in retention_empty.sql.
-- The last column is for release_objects.sql.
with log as materialized (
  select e.live, e.next, case when $2::bigint <= e.next then $2::bigint else e.live end as wanted
  from (
    select coalesce((select l.live_offset from waggle.log_start l where l.partition_id = $1::bigint), 0) as live,
           coalesce((select s.base_offset + s.count from waggle.segment s
                     where s.partition_id = $1 order by s.base_offset desc limit 1), 0) as next
  ) e
  -- A partition that was deleted before the lock gets no log_start row.
  where current_setting('waggle.locked') <> ''
), taken as materialized (
  select s.base_offset, s.base_offset + s.count as next
  from log l
  cross join lateral (
    select s.base_offset, s.count from waggle.segment s
    where s.partition_id = $1 and s.base_offset < l.wanted and s.base_offset + s.count > l.live
      and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                     where b.partition_id = $1 and b.base_offset <= l.live), 0)
    order by s.base_offset limit $3::int
  ) s
), goal as materialized (
  select l.live, l.next, greatest(l.live, least(l.wanted, (select max(t.next) from taken t))) as start from log l
), emptied as (
  update waggle.segment s set body = null
  where s.partition_id = $1 and s.body is not null and s.base_offset >= (select min(t.base_offset) from taken t)
    and s.base_offset <= (select max(t.base_offset) from taken t, goal g where t.next <= g.start)
  returning s.base_offset, case when s.format >= 5 then s.object_id is not null end as tiered
), raised as (
  insert into waggle.log_start as l (partition_id, live_offset)
  select $1, g.start from goal g where g.start > g.live
  on conflict (partition_id) do update set live_offset = greatest(l.live_offset, excluded.live_offset)
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), p.queue_id), 'null'
  from goal g, waggle.partition p where p.id = $1 and g.start > g.live on conflict do nothing
), told as (
  insert into waggle.touched (partition_id) select $1 from goal g where g.start > g.live
), behind as materialized (
  select c.id from waggle.cursor c
  where c.partition_id = $1 and c.committed < (select g.start - 1 from goal g where g.start > g.live)
    and (c.group_id > 0 or c.attempt = 0)
    and (c.lease is null or c.lease = '00000000-0000-0000-0000-000000000000' or c.lease_expires_at <= clock_timestamp())
  order by c.group_id
  for no key update skip locked
), moved as (
  update waggle.cursor c
  set committed = (select g.start - 1 from goal g), batch_end = null, lease = null, lease_expires_at = null,
      attempt_offset = case when c.group_id > 0 and c.attempt_offset <> -1 then -2 else -1 end, -- see kafka_delete_offsets.sql
      attempt = 0, retry = 0
  where c.id = any (array(select b.id from behind b))
)
select g.start, g.next, g.start - g.live, array(select e.base_offset from emptied e where e.tiered) from goal g
