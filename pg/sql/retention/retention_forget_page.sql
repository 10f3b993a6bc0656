-- Retention.Forget: the partitions after $1, a page of $2, among those where retention has been, and the ones whose
-- first row has lost its body and outlived the ids window: the greatest of the de-duplication window, the completed
-- retention and 900 s. Queues with an option that begins with 'retention' and is not among $3 are left alone. Locks
-- nothing.
-- It also examines the partitions $4, and returns agenda.Waits and the first offsets from 256 on. $5 has such offsets from
-- earlier calls, below which there are only dead rows.
with walked as materialized (
  select l.partition_id, l.live_offset from waggle.log_start l where l.partition_id > $1::bigint order by l.partition_id limit $2::int
), page as materialized (
  select * from walked
  union
  select l.* from unnest($4::bigint[]) as listed (id)
  cross join lateral (select l.partition_id, l.live_offset from waggle.log_start l where l.partition_id = listed.id limit 1) l
), examined as materialized (
  select g.partition_id, w.seconds, f.base_offset, case
    when f.empty and f.base_offset + f.count <= g.live_offset
     and (select n.base_offset from waggle.segment n where n.partition_id = g.partition_id order by n.base_offset desc limit 1) > f.base_offset
     and not exists (select from jsonb_object_keys(q.options) k where k like 'retention%' and k <> all ($3::text[]))
    then f.created_at + make_interval(secs => w.seconds) - clock_timestamp() end as wait
  from page g
  cross join lateral (
    select q.options from waggle.queue q where q.id = (select p.queue_id from waggle.partition p where p.id = g.partition_id) limit 1
  ) q
  cross join lateral (
    select least(3e9, greatest(
      900,
      case when jsonb_typeof(q.options -> 'dedupWindowSeconds') = 'number'
           then (q.options ->> 'dedupWindowSeconds')::float8 else 3600 end,
      case when jsonb_typeof(q.options -> 'completedRetentionSeconds') = 'number'
           then (q.options ->> 'completedRetentionSeconds')::float8 else 0 end)) as seconds
  ) w
  cross join lateral (
    select s.base_offset, s.count, s.created_at, s.body is null as empty
    from waggle.segment s
    where s.partition_id = g.partition_id and s.base_offset >= coalesce(($5::jsonb ->> g.partition_id::text)::bigint, 0)
    order by s.base_offset limit 1
  ) f
), due as materialized (
  select partition_id, seconds from examined where wait < interval '0'
)
select (select count(*) from walked), coalesce((select max(partition_id) from walked), 0),
       array(select partition_id from due order by partition_id), array(select seconds from due order by partition_id),
       (select jsonb_object_agg(partition_id, extract(epoch from wait)) from examined where wait is not null),
       (select jsonb_object_agg(partition_id, base_offset) from examined where base_offset >= 256)
