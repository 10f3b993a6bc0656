-- CountSuspended: the suspended jobs of tenant $1. Locks nothing.
select coalesce(sum((select count(*) from (
  select from waggle.replay r where r.queue_id = q.id and r.due_at = 'infinity' and r.job is not null order by r.wakes_at) r)), 0)::bigint
from waggle.queue q where q.tenant = $1
