-- Record: stores in index $1 the latest places of keys ($2 to $7), and notes for removal both the places that they replace
-- and the ranges of positions $8 to $12. New keys earn the sweep credit.
with input as materialized (
  select i.*, o.base_offset as old_base, o.position as old_position, o.expired as old_expired
  from unnest($2::uuid[], $3::bigint[], $4::bigint[], $5::timestamptz[], $6::int[], $7::boolean[])
    as i (hash, partition_id, base_offset, created_at, position, tombstone)
  left join lateral (
    select k.base_offset, k.position, k.expired from waggle.compaction_key k
    where k.index_id = $1::bigint and k.hash = i.hash and k.partition_id = i.partition_id limit 1
  ) o on true
), stored as (
  insert into waggle.compaction_key (index_id, hash, partition_id, base_offset, created_at, position, tombstone)
  select $1, i.hash, i.partition_id, i.base_offset, i.created_at, i.position, i.tombstone from input i order by i.hash
  on conflict (index_id, hash, partition_id) do update
  set base_offset = excluded.base_offset, created_at = excluded.created_at, position = excluded.position,
      tombstone = excluded.tombstone, expired = false, cleared_at = null
), noted as (
  insert into waggle.compaction_removal as r (index_id, partition_id, base_offset, since, positions)
  select $1, d.partition_id, d.base_offset, min(d.since), range_agg(int4range(d.low, d.high))
  from (
    select * from unnest($8::bigint[], $9::bigint[], $10::timestamptz[], $11::int[], $12::int[])
    union all
    select i.partition_id, i.old_base, i.created_at, i.old_position, i.old_position + 1 from input i where not i.old_expired
  ) d (partition_id, base_offset, since, low, high)
  group by d.partition_id, d.base_offset
  on conflict (index_id, partition_id, base_offset) do update
  set since = least(r.since, excluded.since), positions = r.positions + excluded.positions
)
update waggle.compaction_index
set sweep_credit = sweep_credit + 2 * (select count(*) from input i where i.old_base is null)
where id = $1 and exists (select from input i where i.old_base is null)
