-- ExpireTombstones: notes for removal up to $3 tombstones of index $1 that were cleared before $2, and returns their number.
-- With $4, one that is the last indexed record of its partition is held instead; see package compaction.
with due as materialized (
  select k.ctid as place, $4::boolean and (k.base_offset + k.position + 1 >= (
    select c.indexed from waggle.compaction_partition c where c.index_id = $1::bigint and c.partition_id = k.partition_id
  )) is true as is_last
  from waggle.compaction_key k
  where k.index_id = $1 and k.cleared_at < $2::timestamptz and not k.expired
  order by k.cleared_at limit $3::int
), held as (
  update waggle.compaction_key set cleared_at = timestamptz '9000-01-01 00:00+00' + partition_id * interval '1 microsecond'
  where ctid = any (array(select place from due where is_last))
), expired as (
  update waggle.compaction_key set expired = true
  where ctid = any (array(select place from due where not is_last))
  returning partition_id, base_offset, created_at, position
), noted as (
  insert into waggle.compaction_removal as r (index_id, partition_id, base_offset, since, positions)
  select $1, e.partition_id, e.base_offset, min(e.created_at), range_agg(int4range(e.position, e.position + 1))
  from expired e group by e.partition_id, e.base_offset
  on conflict (index_id, partition_id, base_offset) do update
  set since = least(r.since, excluded.since), positions = r.positions + excluded.positions
)
select count(*) from due
