-- returnReplays, under the groups' locks: locks the cursors of the replays that replay_return.sql moves, in (partition, group) order.
select c.id
from (select distinct r.partition_id, r.group_name from waggle.replay r where r.queue_id = $1 and r.group_name = any ($2::text[])) r
join waggle.partition p on p.id = r.partition_id
  and p.name >= $3::text and (p.name <> $3::text or $4::boolean) and ($5::text is null or p.name <= $5::text)
join waggle.consumer_group g on g.queue_id = $1 and g.name = r.group_name
join waggle.cursor c on c.partition_id = r.partition_id and c.group_id = g.id
order by c.partition_id, c.group_id
for no key update of c
