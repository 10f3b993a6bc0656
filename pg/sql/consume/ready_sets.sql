-- ReadySets: ready_page.sql from the start with limit $3, for each pair of a queue in $1 and a group in $2. Each row
-- begins with the index of its pair. Locks nothing.
select i.ord - 1, ready.id, ready.name, ready.remaining
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (queue_id, group_id, ord)
cross join lateral (
  with page as materialized (
    select id, name from waggle.partition where queue_id = i.queue_id and name > '' order by name limit $3
  )
  select p.id, p.name, r.remaining
  from page p
  left join lateral (select c.committed, c.lease_expires_at from waggle.cursor c
                     where c.partition_id = p.id and c.group_id >= i.group_id and c.group_id <= i.group_id order by c.group_id desc limit 1) c on true
  left join lateral (select s.base_offset + s.count as next from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  cross join lateral (
    select case when c.lease_expires_at > clock_timestamp()
                then ceil(extract(epoch from c.lease_expires_at - clock_timestamp()) * 1000)::bigint else 0 end as remaining
  ) r
  where coalesce(n.next, 0) > coalesce(c.committed + 1, 0) or r.remaining > 0
  union all
  select 0, max(name), 0 from page having count(*) = $3
) ready
