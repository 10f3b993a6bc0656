-- Probe: the queues with a job that has an unread message.
-- scans job_mailbox: a probe checks the whole installation
select q.tenant, q.name, '', '{}'::text[], count(*) over ()
from (select distinct queue_id from (select queue_id from waggle.job_mailbox where unread > 0 limit 1000) b) b
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = b.queue_id limit 1) q
order by 1, 2 limit $1::int
