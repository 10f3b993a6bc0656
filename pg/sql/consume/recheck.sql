-- Recheck: kind 0, the partitions of queues $1 written since $2 with their newest offset; kind 1, the generations of groups $3, which cursor
-- moves bump; kind 2, the versions of the queues' options. One statement for everything that is due; locks nothing.
-- After the clock was set back, segments with times in the future match every poll. If they are many, the ends of the logs are read instead.
-- They are also read if the queues have few partitions and there are more new segments than that, which may be those of other queues.
with own as materialized (
  select count(*) as partitions from (select from waggle.partition p where p.queue_id = any ($1::bigint[]) limit 256) p
), method as materialized (
  select case
    when (select count(*) from (select from waggle.segment s where s.created_at >= $2::timestamptz order by s.created_at limit 8) s) < 8
      then 'time'
    when (select o.partitions < 256 and o.partitions < (
            select count(*) from (select from waggle.segment s where s.created_at >= $2 order by s.created_at limit o.partitions + 1) s)
          from own o)
      then 'ends'
    when (select count(*) = 10000
          from (select from waggle.segment s where s.created_at > now() + interval '1 second' order by s.created_at limit 10000) s)
      then 'both'
    else 'time' end as name
)
(select 0, p.id, p.queue_id, w.newest
 from (select s.partition_id, max(s.base_offset + s.count - 1) as newest
       -- In the order of time: in that of partitions the whole log would be read for the few that are new.
       from (select s.partition_id, s.base_offset, s.count from waggle.segment s
             where (select name <> 'ends' from method) and s.created_at >= $2::timestamptz
               and s.created_at <= (select case when name = 'both' then now() + interval '1 second' else 'infinity' end from method)
             order by s.created_at offset 0) s
       group by s.partition_id) w
 cross join lateral (
   select p.id, p.queue_id from waggle.partition p where p.id = w.partition_id limit 1
 ) p
 where p.queue_id = any ($1::bigint[]))
union all
(select 0, p.id, p.queue_id, n.newest
 from waggle.partition p
 cross join lateral (
   select s.base_offset + s.count - 1 as newest, s.created_at from waggle.segment s
   where s.partition_id = p.id order by s.base_offset desc limit 1
 ) n
 where (select name <> 'time' from method) and p.queue_id = any ($1::bigint[]) and n.created_at >= $2::timestamptz)
union all
(select 1, g.id, g.generation, 0
 from unnest($3::bigint[]) as i (id)
 cross join lateral ( -- newest version first, as in lock_group.sql
   select g.id, g.generation from waggle.consumer_group g where g.id >= i.id and g.id <= i.id order by g.id desc limit 1
 ) g)
union all
(select 2, q.id, q.version, 0 from waggle.queue q where q.id = any ($1::bigint[]))
