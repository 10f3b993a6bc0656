-- FindDue, under lock_app.sql: up to $3 suspended jobs of queue $1 whose deadlines have passed since $2. Locks nothing.
select r.job from waggle.replay r
where r.queue_id = $1 and r.wakes_at >= $2 and r.wakes_at <= statement_timestamp()
  and r.due_at = 'infinity' and r.job is not null
order by r.wakes_at, r.id limit $3::int
