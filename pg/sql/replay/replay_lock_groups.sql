-- ReplayForGroups, after the queue and partitions: locks the groups of queue $1 with the names $2, in ID order.
select g.id, g.name from waggle.consumer_group g
where g.id = any (array(
  select (select n.id from waggle.consumer_group n where n.queue_id = $1 and n.name = i.name)
  from (select distinct unnest($2::text[]) as name) i))
order by g.id for no key update
