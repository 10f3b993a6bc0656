-- Retention.step, after flush_lock or flush_lock_wait: takes the first segments with a body that any rule gives up, of each of the locked
-- partitions among $1 (queues $2): older than $3 s; or older than $4 s and consumed by all groups; or older than $5 s while something that
-- old is not consumed. Times rise within a partition, so that is a prefix of the log. At most $8 segments of each, and no more once
-- $9 bytes of bodies are reached by all together, which take turns; nothing when the queue's options are no longer those of version $7.
-- Segments that end below the offset $10 are given up too, for a size limit.
-- Rows older than $6 s are deleted, except the partition's last one; of the others only the body goes: their ids are
-- still needed. Then raises log_start, and moves cursors that have fallen behind it and have no live lease.
-- What the counters of the partition include of it is noted there, under the lock that retention_counters took.
-- Locks segment rows, which only the jobs records and compaction write besides, log_start, then cursors in (partition, group) order; a cursor that
-- somebody holds is skipped: claims go past log_start by themselves. Answers a row for each partition that was locked.
-- The last column is for release_objects.sql.
-- While append times lie in the future, a segment ages from its sighting; see feature/sizelimit/sighting.
with clock as materialized (
  select clock_timestamp() as now
), part as materialized (
  select i.partition_id, i.below, c.now - make_interval(secs => i.retention) as retention,
         c.now - make_interval(secs => i.completed) as completed, c.now - make_interval(secs => i.max_wait) as max_wait,
         c.now - make_interval(secs => i.ids) as ids, a.live, a.newest, a.counted, a.version = i.version as known, u.upto, u.slowest,
         n.ends, n.seen, least(w.created_at, n.seen[width_bucket(w.last, n.ends) + 1]) as waiting
  from clock c, unnest($1::bigint[], $2::bigint[], $3::float8[], $4::float8[], $5::float8[], $6::float8[], $7::bigint[], $10::bigint[])
    as i (partition_id, queue_id, retention, completed, max_wait, ids, version, below)
  cross join lateral (
    select coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id), 0) as live,
           (select s.base_offset from waggle.segment s where s.partition_id = i.partition_id order by s.base_offset desc limit 1) as newest,
           (select x.next from waggle.partition_stat x where x.partition_id = i.partition_id) as counted,
           (select q.version from waggle.queue q where q.id = i.queue_id) as version
  ) a
  cross join lateral (
    -- A registered group without a cursor here has consumed nothing. A partition without cursors keeps its data.
    -- Groups and cursors are read from the end of their indexes, where the live versions are.
    with recursive groups as (
      (select g.id, g.name, g.registered_at from waggle.consumer_group g where g.queue_id = i.queue_id order by g.name desc limit 1)
      union all
      select g.* from groups b,
      lateral (select g.id, g.name, g.registered_at from waggle.consumer_group g
               where g.queue_id = i.queue_id and g.name < b.name order by g.name desc limit 1) g
    ), cursors as (
      (select k.group_id, k.committed from waggle.cursor k where k.partition_id = i.partition_id order by k.group_id desc limit 1)
      union all
      select k.* from cursors b,
      lateral (select k.group_id, k.committed from waggle.cursor k
               where k.partition_id = i.partition_id and k.group_id < b.group_id order by k.group_id desc limit 1) k
    )
    select case when not exists (
             select id from groups where registered_at is not null except select group_id from cursors
           ) then min(committed) end as upto, min(committed) as slowest
    from cursors
  ) u
  left join lateral (
    select n.* from waggle.setting t, jsonb_to_record(t.value) as n (ends bigint[], seen timestamptz[])
    where t.name = 'clock:log:' || i.partition_id and t.changed_at > c.now limit 1
  ) n on true
  left join lateral (
    -- The first segment that somebody has not consumed.
    select s.base_offset + s.count - 1 as last, s.created_at
    from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset <= greatest(coalesce(u.upto, -1) + 1, a.live)
    order by s.base_offset desc limit 1
  ) w on w.last > coalesce(u.upto, -1)
  where (i.partition_id in (select l::bigint from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l)) is true
), due as materialized (
  select p.partition_id, p.live, p.counted, f.base_offset, f.last, f.bytes, f.messages,
         least(f.messages, greatest(f.last - coalesce(p.upto, -1), 0)) as unconsumed,
         case when f.since < p.retention then 1 when f.since < p.completed and f.last <= p.upto then 2 else 3 end as cause,
         f.created_at < p.ids and f.base_offset <> p.newest as forget,
         sum(f.bytes) over (order by f.turn, p.partition_id) - f.bytes < $9::bigint as fits
  from part p
  cross join lateral (
    select s.base_offset, s.base_offset + s.count - 1 as last, s.created_at,
           least(s.created_at, p.seen[width_bucket(s.base_offset + s.count - 1, p.ends) + 1]) as since,
           -- Compaction has accounted for those without a body, and DeleteRecords for those below the start.
           case when s.body is null then 0 else s.base_offset + s.count - greatest(s.base_offset, p.live) end as messages,
           coalesce(s.stored_bytes, octet_length(s.body), 0)::bigint as bytes, row_number() over (order by s.base_offset) as turn
    from waggle.segment s
    where s.partition_id = p.partition_id and s.base_offset + s.count > p.live
      and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                     where b.partition_id = p.partition_id and b.base_offset <= p.live), 0)
    order by s.base_offset limit $8::int
  ) f
  where p.known and (f.since < p.retention or f.since < p.completed and f.last <= p.upto
                     or f.since < p.max_wait and p.waiting < p.max_wait or f.last < p.below)
), taken as materialized (
  select * from due d where d.fits
), deleted as (
  delete from waggle.segment s using taken t
  where s.partition_id = any (array[t.partition_id]) and s.base_offset = t.base_offset and t.forget
  returning t.partition_id, t.messages, t.cause
), emptied as (
  update waggle.segment s set body = null from taken t
  where s.partition_id = any (array[t.partition_id]) and s.base_offset = t.base_offset and not t.forget
  returning t.partition_id, t.messages, t.cause, t.base_offset,
            case when s.format >= 5 then s.object_id is not null end as tiered
), released as materialized (
  select e.partition_id, e.base_offset from emptied e where e.tiered
), done as materialized (
  select t.partition_id, max(t.last) as upto from taken t group by t.partition_id order by t.partition_id
), raised as (
  insert into waggle.log_start as l (partition_id, live_offset)
  select d.partition_id, d.upto + 1 from done d
  on conflict (partition_id) do update set live_offset = greatest(l.live_offset, excluded.live_offset)
), noted as (
  -- The count that comes next sees to what is not counted yet, and to all where the counters know another start.
  update waggle.partition_stat s
  set gone_segments = s.gone_segments + c.segments, gone_messages = s.gone_messages + c.messages,
      gone_bytes = s.gone_bytes + c.bytes, start = greatest(s.start, c.upto)
  from (
    select t.partition_id, t.live, count(*) filter (where t.base_offset < t.counted and t.messages > 0) as segments,
           coalesce(sum(t.messages) filter (where t.base_offset < t.counted), 0)::bigint as messages,
           coalesce(sum(t.bytes) filter (where t.base_offset < t.counted), 0)::bigint as bytes, max(t.last) + 1 as upto
    from taken t group by t.partition_id, t.live
  ) c
  where s.partition_id = c.partition_id and s.start = c.live
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), ($2::bigint[])[array_position($1::bigint[], d.partition_id)]), 'null'
  from done d on conflict do nothing
), told as (
  insert into waggle.touched (partition_id) select d.partition_id from done d
), behind as materialized (
  select d.partition_id, d.upto, k.id
  from done d
  cross join lateral (
    select c.id from waggle.cursor c
    where c.partition_id = d.partition_id and c.committed < d.upto
      and (select min(p.slowest) from part p where p.partition_id = d.partition_id) < d.upto
      -- With key or message delivery, a cursor that has open messages is moved by the round that drops them.
      and (c.group_id > 0 or c.attempt = 0)
      and (c.lease is null or c.lease = '00000000-0000-0000-0000-000000000000' or c.lease_expires_at <= clock_timestamp())
    order by c.group_id
    for no key update skip locked
  ) k
), moved as (
  update waggle.cursor c
  set committed = b.upto, batch_end = null, lease = null, lease_expires_at = null,
      attempt_offset = case when c.group_id > 0 and c.attempt_offset <> -1 then -2 else -1 end, -- see kafka_delete_offsets.sql
      attempt = 0, retry = 0
  from behind b where c.id = b.id
  returning b.partition_id
)
select d.partition_id, sum(d.deleted) as deleted, sum(d.emptied) as emptied,
       (select count(*) from moved m where m.partition_id = d.partition_id) as moved,
       coalesce(sum(d.messages) filter (where d.cause = 1), 0) as expired, coalesce(sum(d.messages) filter (where d.cause = 2), 0) as completed,
       coalesce(sum(d.messages) filter (where d.cause = 3), 0) as evicted, bool_or(d.more) as more,
       (select coalesce(sum(t.unconsumed), 0) from taken t where t.partition_id = d.partition_id) as unconsumed,
       (select array_agg(r.base_offset) from released r where r.partition_id = d.partition_id) as released
from (
  select t.partition_id, 1 as deleted, 0 as emptied, t.messages, t.cause, false as more from deleted t
  union all
  select t.partition_id, 0, 1, t.messages, t.cause, false from emptied t
  union all
  select d.partition_id, 0, 0, 0, 0, count(*) = $8::int or bool_or(not d.fits) from due d group by d.partition_id
  union all
  select p.partition_id, 0, 0, 0, 0, false from part p
) d
group by d.partition_id
