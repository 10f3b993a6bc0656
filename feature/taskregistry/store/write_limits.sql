-- WriteTasks, after write_tasks.sql: stores the lists of limits $3 of the tasks $2 of queue $1.
update waggle.task t set limits = i.limits::jsonb
from (select i.limits, (select o.ctid from waggle.task o where o.queue_id = $1 and o.name = i.name) as place
      from unnest($2::text[], $3::text[]) as i (name, limits)) i
where t.ctid = i.place
