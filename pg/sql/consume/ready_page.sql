-- ReadyPage: of the first $4 partitions of queue $1 after name $3, those in which group $2 has something to do: there is something past its
-- cursor, or remaining is the ms that a live lease still lasts. Then, unless the queue ends there, id 0 and the name to go on after.
with page as materialized (
  select id, name from waggle.partition where queue_id = $1 and name > $3 order by name limit $4
)
select p.id, p.name, r.remaining
from page p
left join lateral (select c.committed, c.lease_expires_at from waggle.cursor c
                   where c.partition_id = p.id and c.group_id >= $2 and c.group_id <= $2 order by c.group_id desc limit 1) c on true
left join lateral (select s.base_offset + s.count as next from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
cross join lateral (
  select case when c.lease_expires_at > clock_timestamp()
              then ceil(extract(epoch from c.lease_expires_at - clock_timestamp()) * 1000)::bigint else 0 end as remaining
) r
where coalesce(n.next, 0) > coalesce(c.committed + 1, 0) or r.remaining > 0
union all
select 0, max(name), 0 from page having count(*) = $4
