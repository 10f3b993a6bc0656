-- ClearTombstones: starts the clock of up to $3 tombstones of index $1 that were created before $2 and whose older values
-- are gone. Such a value waits in a removal whose time is not after the tombstone's.
update waggle.compaction_key set cleared_at = clock_timestamp()
where ctid = any (array(
  select k.ctid from waggle.compaction_key k
  where k.index_id = $1::bigint and k.tombstone and k.cleared_at is null
    and k.created_at < least($2::timestamptz, (select min(r.since) from waggle.compaction_removal r where r.index_id = $1))
  order by k.created_at limit $3::int))
