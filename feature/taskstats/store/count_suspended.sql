-- CountSuspended: the suspended jobs of the queues $1, for up to $3 tasks each. It reads $2 of a queue, and says whether there may be
-- more. It begins with the latest deadline, because the rows of woken jobs leave dead index entries at the other end. Locks nothing.
select i.queue_id, c.*
from unnest($1::bigint[]) as i (queue_id)
cross join lateral (
  select coalesce(r.task, ''), count(*), sum(count(*)) over () = $2::int or count(*) over () > $3::int
  from (
    select r.task from waggle.replay r where r.queue_id = i.queue_id and r.due_at = 'infinity' and r.job is not null
    order by r.wakes_at desc, r.id desc limit $2::int
  ) r
  group by r.task order by count(*) desc limit $3::int
) c
