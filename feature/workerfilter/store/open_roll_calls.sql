-- OpenRollCalls: up to $2 calls under the name $1 that have no answer, each with its queue, group and age. Locks nothing.
select c.digest, c.host::bigint, c.subject, now() - c.since
from waggle.group_worker c
where c.queue_id = 0 and c.group_name = $1 and c.name = '' and c.expires_at > now()
limit $2
