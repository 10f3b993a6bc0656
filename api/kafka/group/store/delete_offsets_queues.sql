-- Tx.DeleteOffsets, under lock_group.sql: raises the generation of group $2 in tenant $1's queues $3. Locks those, then their
-- groups, by ID.
with queues as materialized (
  select q.id from waggle.queue q
  where q.id = any (array(
    select (select n.id from waggle.queue n where n.tenant = any (array[$1::uuid]) and n.name = i.name order by n.tenant limit 1)
    from unnest($3::text[]) as i (name)))
  order by q.id for key share
), groups as materialized (
  select g.id from waggle.consumer_group g
  where g.queue_id = any (array(select id from queues)) and g.name = $2 and g.id + 0 > 0
  order by g.id + 0 for no key update
), changed as (
  update waggle.consumer_group set generation = generation + 1 where id = any (array(select id from groups))
  returning queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
