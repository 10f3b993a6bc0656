-- ConfigureTx.HoldsMessages: waits for appends to the partitions named $2 of queue $1. Locks them in id order.
select id from waggle.partition
where id = any (array(
  select (select p.id from waggle.partition p where p.queue_id = $1 and p.name = i.name) from unnest($2::text[]) as i (name)))
order by id for no key update
