-- Workers: up to $4 workers of group $2 of queue $1 that are connected at $3. Locks nothing.
select name, host, client, subject, since, seen_at
from waggle.group_worker
where queue_id = $1 and group_name = $2 and expires_at > $3
order by name, host, digest
limit $4
