-- FindScope: queue $2 of tenant $1, its group $3 and its timer $4. Always returns one row. Locks nothing.
select coalesce(q.id, 0), coalesce(g.id, 0), q.options, coalesce(g.delivery, 'unset'),
       t.message_id, t.due_at is null, coalesce(t.last_error, ''), t.deliver_at,
       (select c.cancelled_at from waggle.cancelled_timer c
        where c.tenant = $1 and c.queue = $2 and c.timer_key = $4 and (c.expires_at > now()) is true)
from (select) one
left join (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q on true
left join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g on true
left join waggle.timer t on t.tenant = $1 and t.queue = $2 and t.timer_key = $4
