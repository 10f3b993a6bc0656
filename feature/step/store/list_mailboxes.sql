-- ListMailboxes: up to $4 mailboxes in queue $2 of tenant $1, after the key $3. Locks nothing.
select q.id, b.job, coalesce(b.timer_key, ''), b.sent, b.bytes
from (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join lateral (select * from waggle.job_mailbox b where b.queue_id = q.id and b.job > $3 order by b.job limit $4::int) b
order by b.job
