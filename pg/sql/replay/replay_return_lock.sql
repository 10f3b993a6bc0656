-- returnReplays, under the groups' locks: locks the cursors of the replays that replay_return.sql moves, in (partition, group) order.
select c.id
from unnest($2::text[]) as i (name)
cross join lateral (select g.id, g.name from waggle.consumer_group g where g.queue_id = $1 and g.name = i.name limit 1) g
cross join lateral (
  select distinct r.partition_id
  from (select r.partition_id from waggle.replay r where r.queue_id = $1 and r.group_name = g.name order by r.due_at) r
) r
cross join lateral (select p.name from waggle.partition p where p.id = r.partition_id limit 1) p
cross join lateral (select k.id from waggle.cursor k where k.partition_id = r.partition_id and k.group_id = g.id limit 1) k
join waggle.cursor c on c.id = k.id
where p.name >= $3::text and (p.name <> $3::text or $4::boolean) and ($5::text is null or p.name <= $5::text)
order by c.partition_id, c.group_id
for no key update of c
