-- Outdated: if any queue has a size limit, one row with the partitions of such queues whose counters do not fit their logs.
-- It looks at the segments that the statistics job has not passed, up to a minute back, and at the newest $1 partitions that
-- were touched. That job finds the rest. Locks nothing.
-- Append times in the future do not show what is new, so while there are any and if $2, it looks at all partitions of those queues.
-- The second column says whether package sighting may have work, and the third counts those partitions.
-- It reads touched from the ID $3 on, and the fourth column is the first row that it found there, or $3.
-- Then come the limited queues that have changed, are full or are among the 200 after ID $4, and the last ID of a full page, or 0.
-- Last come the limited queues that may have suspended jobs, or had some. Those columns have no table name, as in due.sql.
-- scans consumer_group: it reads only the groups that have had suspended jobs
-- scans queue_stat: its index holds only the queues with suspended jobs
-- scans queue: its indexes hold only the full queues and, for a step of the clock, those with a limit
with limited as materialized (
  select q.id from waggle.queue q where q.options ? 'maxBytes'
), page as materialized (
  select q.id from waggle.queue q where q.options ? 'maxBytes' and q.id > $4::bigint order by q.id limit 200
), clock as materialized (
  select (select true from waggle.segment s where s.created_at > now() + interval '2 seconds'
          order by s.created_at desc limit 1) is true as stepped
), walked as materialized (
  select unnest(array(select p.id from waggle.partition p where p.queue_id = q.id)) as id from limited q
  where $2::boolean and (select stepped from clock)
), touched as materialized (
  select t.id, t.partition_id from waggle.touched t where t.id >= $3::bigint order by t.id desc limit $1::int
), changed as materialized (
  (select s.partition_id from waggle.segment s
  where s.created_at >= (select greatest(least(coalesce(p.appended, '-infinity'), now() - interval '5 seconds'),
                                         now() - interval '1 minute') from waggle.statistics_pass p)
    and s.created_at <= now() order by s.created_at offset 0)
  union
  select id from walked
  union
  select partition_id from touched
), affected as materialized (
  select p.id, p.queue_id
  from changed c
  cross join lateral (select p.id, p.queue_id from waggle.partition p where p.id = c.partition_id limit 1) p
  where (select q.options ? 'maxBytes' from waggle.queue q where q.id = p.queue_id)
)
select array(
  select p.id
  from affected p
  left join lateral (select * from waggle.partition_stat s where s.partition_id = p.id limit 1) s on true
  where s.partition_id is null or s.gone_bytes <> 0
    or s.start <> coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0)
    or (select n.base_offset from waggle.segment n where n.partition_id = p.id order by n.base_offset desc limit 1) >= s.next
  order by s.counted_at nulls first),
  $2 and ((select stepped from clock) or exists (select from waggle.setting where name > 'clock:log:' and name < 'clock:log;')),
  (select count(*) from walked), coalesce((select min(id) from touched), $3),
  array(select queue_id from affected union select id from page union select id from waggle.queue where options ? 'fullAt'),
  (select case when count(*) = 200 then max(id) else 0 end from page),
  array(select s.queue_id from (select false as suspends, 0::bigint as suspended_bytes) absent
        cross join lateral (
          (select g.queue_id from waggle.consumer_group g where suspends order by g.queue_id)
          union
          (select t.queue_id from waggle.queue_stat t where suspended_bytes > 0 order by t.queue_id)) s
        where (select q.options ? 'maxBytes' from waggle.queue q where q.id = s.queue_id))
where exists (select from limited)
