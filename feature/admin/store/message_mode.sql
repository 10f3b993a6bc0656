-- MessageMode: which groups there are in the queues of tenant $1 with name $2, namespace $3 and task $4 where given.
-- Locks nothing.
-- $5 limits the queues; see grant.Inspectable.
select coalesce(bool_or(g.name = '__QUEUE_MODE__'), false), count(distinct g.name) filter (where g.name <> '__QUEUE_MODE__')
from (select * from waggle.queue where name = $2::text
      union all select * from waggle.queue where $2::text is null) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
where q.tenant = $1 and ($3::text is null or q.namespace = $3)
  and ($4::text is null or q.task = $4)
  and ($5::text[] is null or q.name like any ($5))
