-- Flush, between the locks and the append: returns the batches of idempotent producers that the partitions $1 have got at or
-- after the offsets $2. $3 names the flush's own producers, each as 8 bytes of partition ID and 8 of producer ID.
--
-- A partition that has got a batch of such a producer is taken off the list of locked ones, so that the append skips it. The
-- last row, with the partition ID 0, only has that effect. Takes no lock.
with missed as materialized (
  select p.partition_id, s.base_offset, s.created_at, s.producers,
         (select bool_or(int8send(p.partition_id) || substr(s.producers, g * 24 + 1, 8) = any ($3::bytea[]))
          from generate_series(0, octet_length(s.producers) / 24 - 1) g) as conflicts
  from unnest($1::bigint[], $2::bigint[]) as p (partition_id, known)
  cross join lateral (
    select s.base_offset, s.created_at, s.producers from waggle.segment s
    where s.partition_id = p.partition_id and s.base_offset >= p.known and s.producers is not null offset 0
  ) s
)
select m.partition_id, m.base_offset, m.created_at, m.producers, m.conflicts is true from missed m
union all
select 0, 0, now(), null, set_config('waggle.locked', array_to_string(array(
    select l from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l
    where l::bigint <> all (c.partitions)), ','), true) is null
from (select array_agg(m.partition_id) as partitions from missed m where m.conflicts) c
where c.partitions is not null
