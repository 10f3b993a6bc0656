-- AddWorker: records worker $2, with the name $3, the client $4 and the tasks $5, in those of the queues $1 that have it already or
-- have fewer than $6 workers. Locks the queues against deletion, then its rows.
insert into waggle.task_worker as w (queue_id, worker, name, client, tasks, seen_at, stopped)
select q.id, $2, $3, $4, $5::text[], now(), false
from (select q.id from waggle.queue q where q.id = any ($1::bigint[]) order by q.id for key share) q
where (select count(*) from waggle.task_worker o where o.queue_id = q.id and o.worker <> $2::text) < $6::int
on conflict (queue_id, worker) do update
set name = excluded.name, client = excluded.client, tasks = excluded.tasks, seen_at = excluded.seen_at, stopped = false
