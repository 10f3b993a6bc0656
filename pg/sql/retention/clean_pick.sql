-- Partitions.Clean: of the next $2 partitions after $1, those that look idle: made and last written to more than $3 s ago, and
-- retention has emptied them, and their last transaction ids are forgotten. Also the last partition that was looked at and how
-- many they were. Reads the last segment of each, no body. Locks nothing.
-- It also examines the partitions $4, and returns agenda.Waits.
with walked as materialized (
  select p.id, p.queue_id, p.created_at from waggle.partition p where p.id > $1::bigint order by p.id limit $2::int
), page as materialized (
  select * from walked
  union
  select p.* from unnest($4::bigint[]) as listed (id)
  cross join lateral (select p.id, p.queue_id, p.created_at from waggle.partition p where p.id = listed.id limit 1) p
), examined as materialized (
  select p.id, greatest(p.created_at + make_interval(secs => $3::float8), n.created_at + make_interval(secs => w.seconds))
               - clock_timestamp() as wait
  from page p
  cross join lateral (select q.options from waggle.queue q where q.id = p.queue_id limit 1) q
  cross join lateral (
    select greatest(
      $3::float8,
      case when jsonb_typeof(q.options -> 'dedupWindowSeconds') = 'number'
           then least(3e9, (q.options ->> 'dedupWindowSeconds')::float8) else 3600 end) as seconds
  ) w
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  left join lateral (
    select s.base_offset + s.count as next, s.created_at from waggle.segment s
    where s.partition_id = p.id order by s.base_offset desc limit 1
  ) n on true
  where not q.options @> '{"kafka": true}'
    and (n.next is null or n.next <= l.live_offset)
)
select array(select id from examined where wait < interval '0' order by id),
       coalesce((select max(id) from walked), 0), (select count(*) from walked),
       (select jsonb_object_agg(id, extract(epoch from wait)) from examined where wait is not null)
