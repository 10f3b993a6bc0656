-- Count: up to $3 suspended jobs of group $2 of queue $1. The newest come first, because a held snapshot keeps the index entries of
-- those that have woken. Locks nothing.
select count(*) from (
  select from waggle.replay r where r.queue_id = $1 and r.group_name = $2 and r.due_at >= 'infinity' order by r.due_at desc limit $3::int
) r
