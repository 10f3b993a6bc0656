-- Candidates: where index $2 of queue $1 has hash $4, and the segments that it does not cover yet, in partition $3 or, for
-- 0, in all. One statement, so that the job cannot move a record between the two. Locks nothing.
--
-- A queue of up to $5 partitions has each one checked. In a larger one, unindexed segments are in partitions that the job
-- knows to be behind, or among the segments since its last discovery, of which $6 are looked at. If that is not enough, or
-- the tail exceeds $7 segments or $8 bytes, the only row says so.
with state as materialized (
  select x.id as index_id, s.discovered_until,
         coalesce(x.listed and s.discovered_until <= clock_timestamp(), false) as discovering
  from waggle.compaction_state s
  left join waggle.compaction_index x on x.id = $2::bigint and x.queue_id = $1::bigint
), first_partitions as materialized (
  select $3::bigint as id where $3 <> 0
  union all
  (select p.id from waggle.partition p where $3 = 0 and p.queue_id = $1 order by p.name limit $5::int + 1)
), scope as materialized (
  select count(*) > $5 as large from first_partitions
), behind as materialized (
  select c.partition_id from waggle.compaction_partition c
  where (select large from scope) and c.index_id = (select index_id from state) and c.indexed < c.head
  order by c.visited_at limit $7::int + 1
), recent as materialized (
  select s.partition_id from waggle.segment s
  where (select large from scope) and s.created_at >= (select discovered_until from state where discovering)
  order by s.created_at limit $6::int + 1
), searched as materialized (
  select f.id from first_partitions f where not (select large from scope)
  union
  select b.partition_id from behind b
  union
  select r.partition_id from recent r
), tail as materialized (
  select p.id as partition_id, p.name, coalesce(l.live_offset, 0) as start, s.*
  from searched i
  cross join lateral (select p.id, p.name, p.queue_id from waggle.partition p where p.id = i.id limit 1) p
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  cross join lateral (
    select s.base_offset, s.created_at, s.count, s.size, s.format, s.body is not null and s.format >= 3 as may_have_keys
    from waggle.segment s
    where s.partition_id = p.id and s.base_offset + s.count > coalesce(l.live_offset, 0) and s.base_offset >= greatest(
      (select c.indexed from waggle.compaction_partition c
       where c.index_id = (select index_id from state) and c.partition_id = p.id),
      (select max(b.base_offset) from waggle.segment b where b.partition_id = p.id and b.base_offset <= l.live_offset), 0)
    order by s.base_offset limit $7 + 1
  ) s
  where p.queue_id = $1
  limit $7 + 1
), verdict as materialized (
  select (select large from scope) and not (select discovering from state)
      or (select count(*) from behind) > $7
      or (select count(*) from recent) > $6
      or (select count(*) > $7 or coalesce(sum(t.size) filter (where t.may_have_keys), 0) > $8::int from tail t) as overflow
), indexed as (
  (select k.* from waggle.compaction_key k
   where $3 = 0 and k.index_id = (select index_id from state) and k.hash = $4::uuid
     and k.position >= 0 -- selects compaction_key_latest
   order by k.created_at desc, k.partition_id desc limit 1)
  union all
  select k.* from waggle.compaction_key k
  where $3 <> 0 and k.index_id = (select index_id from state) and k.hash = $4 and k.partition_id = $3
)
select true, 0::bigint as partition_id, '', 0::bigint as base_offset, now() as created_at, 0, 0, 0::smallint, null::bytea,
       0::bigint
where (select overflow from verdict)
union all
select false, k.partition_id, coalesce((select p.name from waggle.partition p where p.id = k.partition_id), ''),
       k.base_offset, k.created_at, k.position, coalesce(s.count, 0), coalesce(s.format, 0::smallint), s.body,
       coalesce((select l.live_offset from waggle.log_start l where l.partition_id = k.partition_id), 0)
from indexed k
left join lateral (
  select s.count, s.format, s.body from waggle.segment s
  where not k.tombstone and s.partition_id = k.partition_id and s.base_offset = k.base_offset limit 1
) s on true
where not (select overflow from verdict)
union all
select false, t.partition_id, t.name, t.base_offset, t.created_at, -1, t.count, t.format,
       (select s.body from waggle.segment s where s.partition_id = t.partition_id and s.base_offset = t.base_offset), t.start
from tail t
where t.may_have_keys and not (select overflow from verdict)
order by created_at desc, partition_id desc, base_offset desc
