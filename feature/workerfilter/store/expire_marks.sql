-- ExpireMarks: deletes up to $2 rows under names that begin with $1, if the rest of the name is no group of their queue. Skips locked rows.
-- scans group_worker: it holds only recent workers, and a few marks for each group that has a filter
delete from waggle.group_worker
where ctid = any (array(
  select m.ctid from waggle.group_worker m
  where starts_with(m.group_name, $1::text)
    and (select g.id from waggle.consumer_group g
         where g.queue_id = m.queue_id and g.name = substr(m.group_name, length($1::text) + 1) limit 1) is null
  limit $2 for update skip locked
))
