-- ReadRegistrations: when a worker of the queue $1 was last seen within the last $2 seconds, and up to $3 of the tasks that any
-- worker has registered there. Locks nothing.
select (select max(w.seen_at) from waggle.task_worker w
        where w.queue_id = $1::bigint and w.seen_at > now() - make_interval(secs => $2::float8)),
       array(select t.name from waggle.task t where t.queue_id = $1::bigint and t.registered_at is not null
             order by t.name limit $3::int)
