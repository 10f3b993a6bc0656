-- Partitions.Clean: locks those of partitions $1 that nobody is writing to, against appends and all that follows them. A statement of
-- its own, because only the next one sees what an append has left.
-- Queues that Kafka clients use keep their partitions, because a new one would start at offset 0. The other queues are share-locked
-- first, so that none is marked before the deletion commits.
with unmarked as materialized (
  select q.id from waggle.queue q
  where q.id = any (array(select p.queue_id from waggle.partition p where p.id = any ($1::bigint[])))
    and not q.options @> '{"kafka": true}'
  order by q.id for share skip locked
)
select p.id from waggle.partition p
where p.id = any ($1::bigint[]) and p.queue_id + 0 in (select u.id from unmarked u)
order by p.id for update of p skip locked
