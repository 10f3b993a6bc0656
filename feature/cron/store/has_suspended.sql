-- HasSuspended: whether the queues $2 of tenant $1 have a suspended or woken job of task $3 whose transaction ID begins with $4.
-- Locks nothing.
select (select true from unnest($2::text[]) as i (name)
        cross join lateral (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name
                            order by q.tenant limit 1) q
        cross join lateral (select r.transaction_id from waggle.replay r
                            where r.queue_id + 0 = q.id and r.task = $3 and r.job is not null and r.transaction_id like 'schedule:%' offset 0) r
        where starts_with(r.transaction_id, $4) limit 1) is not null
