-- CreatedAt: when queue $1 was created. Locks nothing.
select q.created_at from waggle.queue q where q.id = $1
