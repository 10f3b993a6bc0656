-- Share, under lock_app.sql: the leases in the groups tasks of the queues $2 of tenant $1, in that order. A broker has them as of
-- (group $3, generation $4, version $5, last row $6). If the change log continues that, only the deleted rows and the new ones are
-- returned, and otherwise all. A missing group has the ID 0. It does not lock those groups: only claims add leases, and they hold the
-- app's lock.
select coalesce(g.id, 0), coalesce(g.queue_id, 0), coalesce(g.generation, 0), coalesce(h.version, 0), coalesce(h.last_id, 0), k.continues,
       array(select unnest(c.deleted) from waggle.open_message_change c where k.continues and c.group_id = g.id and c.version > i.version),
       m.ids, m.counts, m.dues, m.tasks, m.task_values
from unnest($2::text[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[]) with ordinality
  as i (name, group_id, generation, version, last_id, ord)
left join lateral (
  select g.id, g.queue_id, g.generation
  from (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
  cross join lateral (select g.id, g.queue_id, g.generation from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g
) g on true
left join lateral (select c.version, c.last_id from waggle.open_message_change c where c.group_id = g.id order by c.version desc limit 1) h on true
cross join lateral (
  select coalesce(g.id = i.group_id and g.generation = i.generation and (
    coalesce(h.version, 0) = i.version
    or (select true from waggle.open_message_change c where c.group_id = g.id and c.version = i.version + 1)), false) as continues
  offset 0
) k
cross join lateral (
  select array_agg(m.id) as ids, array_agg(bit_count(m.members::bit(64))) as counts, array_agg(m.due_at) as dues,
         array_agg(m.task) as tasks, array_agg(m.task_value) as task_values
  from waggle.open_message m
  where m.group_id = g.id and m.id > case when k.continues then i.last_id else 0 end and m.leased
) m
order by i.ord
