-- Sweep: looks at the next $2 keys and partitions of index $1, deletes those that are outdated, and returns their number.
-- A key's row is outdated once its record is an expired tombstone or is no longer retained. The newest row of a key stays
-- while another partition has, or may still turn out to have, an older value that a read would otherwise return.
-- The next sweep is due at once if this one found something, and otherwise after $3 seconds.
-- It releases the held tombstones that an earlier build has indexed past, and without $4 all of them.
with index as materialized (
  select x.* from waggle.compaction_index x where x.id = $1::bigint
), behind as materialized (
  select (select s.created_at from waggle.segment s
          where s.partition_id = c.partition_id and s.base_offset >= c.indexed order by s.base_offset limit 1) as created_at
  from waggle.compaction_partition c
  where c.index_id = $1 and c.indexed < c.head order by c.visited_at limit $2::int
), complete as materialized (
  -- Everything that was created before this time is in the index.
  select case when count(*) < $2 then least(min(b.created_at), (select discovered_until from waggle.compaction_state)) end as until
  from behind b
), keys as materialized (
  select k.ctid as place, k.hash, k.partition_id, k.base_offset, k.position, k.created_at, k.expired, k.cleared_at
  from waggle.compaction_key k
  where k.index_id = $1 and (k.hash, k.partition_id) > ((select sweep_hash from index), (select sweep_hash_in from index))
  order by k.hash, k.partition_id limit $2
), outdated as materialized (
  select k.* from keys k
  where k.expired or k.base_offset + k.position < (select l.live_offset from waggle.log_start l where l.partition_id = k.partition_id)
     or (select true from waggle.partition p where p.id = k.partition_id) is null
), released as (
  update waggle.compaction_key set cleared_at = created_at
  where ctid = any (array(
    select k.place from keys k
    where k.cleared_at >= timestamptz '9000-01-01 00:00+00' and k.place <> all (array(select place from outdated))
      and (not $4::boolean or k.base_offset + k.position + 1 < (
        select c.indexed from waggle.compaction_partition c where c.index_id = $1 and c.partition_id = k.partition_id))))
), deleted_keys as (
  delete from waggle.compaction_key where ctid = any (array(
    select k.place from outdated k
    where case
      when (select n.partition_id from waggle.compaction_key n where n.index_id = $1 and n.hash = k.hash
              and n.position >= 0 -- selects compaction_key_latest
            order by n.created_at desc, n.partition_id desc limit 1) <> k.partition_id then true
      else k.created_at < (select until from complete) and not exists (
        select from waggle.compaction_key v
        where v.index_id = $1 and v.hash = k.hash and not v.tombstone
          and v.base_offset + v.position
              >= coalesce((select l.live_offset from waggle.log_start l where l.partition_id = v.partition_id), 0)
          and (select true from waggle.partition p where p.id = v.partition_id))
    end))
  returning 1
), partitions as materialized (
  select c.ctid as place, c.partition_id from waggle.compaction_partition c
  where c.index_id = $1 and c.partition_id > (select sweep_partition_id from index) order by c.partition_id limit $2
), deleted_partitions as (
  delete from waggle.compaction_partition where ctid = any (array(
    select c.place from partitions c where (select true from waggle.partition p where p.id = c.partition_id) is null))
  returning 1
)
update waggle.compaction_index x
set sweep_hash = coalesce(k.hash, '00000000-0000-0000-0000-000000000000'), sweep_hash_in = coalesce(k.partition_id, 0),
    sweep_partition_id = coalesce((select c.partition_id from partitions c order by c.partition_id offset $2 - 1), 0),
    sweep_credit = case when k.hash is null then 0 else greatest(x.sweep_credit - $2, 0) end,
    sweep_at = clock_timestamp() + make_interval(secs => case when d.total > 0 then 0 else $3::float8 end)
from (select (select count(*) from deleted_keys) + (select count(*) from deleted_partitions) as total) d
left join (select k.hash, k.partition_id from keys k order by k.hash, k.partition_id offset $2 - 1) k on true
where x.id = $1
returning d.total
