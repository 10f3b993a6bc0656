-- List: up to $3 groups of tenant $1, by name: those that members have joined, and those with cursors in a topic, except for
-- queue mode ($2). Locks nothing.
with joined as (
  select g.name, g.phase, g.protocol_type, g.leader, g.phase <> 'Empty' and g.check_at <= clock_timestamp() as due
  from waggle.kafka_group g where g.tenant = $1 and g.protocol_type <> ''
), consuming as (
  select c.name, array_agg(q.name) as topics
  from waggle.queue q join waggle.consumer_group c on c.queue_id = q.id
  where q.tenant = $1 and q.options @> '{"kafka": true}' and c.id > 0 and c.name <> $2
  group by c.name
)
select name, coalesce(j.phase, 'Empty'), coalesce(j.protocol_type, 'consumer'), coalesce(j.leader, ''), j.due is true, c.topics
from joined j full join consuming c using (name)
order by name limit $3
