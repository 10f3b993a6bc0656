-- Commit, before commit_cursors.sql: raises the generation of group $1 in each queue where one of the offsets $4 of the
-- partitions ($2, $3) moves a cursor backwards, so that waiting pops look again. Locks those queues, then their groups, by ID.
with rewound as materialized (
  select distinct i.queue_id
  from unnest($2::bigint[], $3::int[], $4::bigint[]) as i (queue_id, number, next)
  cross join lateral (
    select c.committed
    from waggle.consumer_group g, waggle.partition p
    cross join lateral (
      select c.committed from waggle.cursor c
      where c.partition_id = p.id and c.group_id between g.id and g.id order by c.group_id desc limit 1
    ) c
    where g.queue_id = i.queue_id and g.name = $1 and p.queue_id = i.queue_id and p.name = i.number::text
    limit 1
  ) c
  where i.next between 0 and c.committed
), queues as materialized (
  select q.id from waggle.queue q where q.id = any (array(select queue_id from rewound)) order by q.id for key share
), groups as materialized (
  select g.id from waggle.consumer_group g
  where g.queue_id = any (array(select id from queues)) and g.name = $1 and g.id > 0
  order by g.id for no key update
), changed as (
  update waggle.consumer_group set generation = generation + 1 where id = any (array(select id from groups))
  returning queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
