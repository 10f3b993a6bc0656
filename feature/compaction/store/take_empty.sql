-- TakeEmpty: takes up to $2 due segments of index $1 off the list of those without survivors.
delete from waggle.compaction_empty
where ctid = any (array(
  select e.ctid from waggle.compaction_empty e
  where e.index_id = $1::bigint and e.due_at <= now() order by e.due_at limit $2::int))
returning partition_id, base_offset
