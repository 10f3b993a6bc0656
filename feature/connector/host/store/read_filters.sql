-- ReadFilters: the topics and filter of each consumer group (tenant $1, queue $2, name $3), in order. A missing group has
-- none. Locks nothing.
select coalesce(g.topics, '{}'), coalesce(g.filter, '')
from unnest($1::uuid[], $2::text[], $3::text[]) with ordinality as i (tenant, queue, name, ord)
left join lateral (
  select g.topics, g.filter from waggle.queue q
  join waggle.consumer_group g on g.queue_id = q.id and g.name = i.name
  where q.tenant = i.tenant and q.name = i.queue limit 1
) g on true
order by i.ord
