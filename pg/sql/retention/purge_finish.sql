-- Fenced.Purge, last in its transaction: forgets the picked partitions $1 of which nothing is left. Locks log_start and
-- purge rows. It looks for the last segment, because the first ones are dead.
with done as materialized (
  select p.id from unnest($1::bigint[]) as p (id)
  where (select s.base_offset from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1) is null
    and (select true from waggle.stream_state t where t.partition_id = p.id limit 1) is null
), starts as (
  delete from waggle.log_start l where l.partition_id = any (array(select id from done))
)
delete from waggle.purge p where p.partition_id = any (array(select id from done))
