-- ExpireTombstones: notes for removal up to $3 tombstones of index $1 that were cleared before $2, and returns their number.
with expired as (
  update waggle.compaction_key set expired = true
  where ctid = any (array(
    select k.ctid from waggle.compaction_key k
    where k.index_id = $1::bigint and k.cleared_at < $2::timestamptz and not k.expired
    order by k.cleared_at limit $3::int))
  returning partition_id, base_offset, created_at, position
), noted as (
  insert into waggle.compaction_removal as r (index_id, partition_id, base_offset, since, positions)
  select $1, e.partition_id, e.base_offset, min(e.created_at), range_agg(int4range(e.position, e.position + 1))
  from expired e group by e.partition_id, e.base_offset
  on conflict (index_id, partition_id, base_offset) do update
  set since = least(r.since, excluded.since), positions = r.positions + excluded.positions
)
select count(*) from expired
