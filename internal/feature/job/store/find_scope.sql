-- FindScope: queue $2 of tenant $1, its group $3 and its timer $4. Always returns one row. Locks nothing.
select coalesce(q.id, 0), coalesce(g.id, 0), q.options, coalesce(g.delivery, 'unset'),
       t.message_id, t.due_at is null, coalesce(t.last_error, ''), t.deliver_at,
       (select c.cancelled_at from waggle.cancelled_timer c
        where c.tenant = $1 and c.queue = $2 and c.timer_key = $4 and c.expires_at > now())
from (select) one
left join waggle.queue q on q.tenant = $1 and q.name = $2
left join waggle.consumer_group g on g.queue_id = q.id and g.name = $3
left join waggle.timer t on t.tenant = $1 and t.queue = $2 and t.timer_key = $4
