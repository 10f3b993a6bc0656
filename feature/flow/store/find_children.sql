-- FindChildren: the first $2 flows whose parents were cancelled from $1 on. Locks nothing.
select c.tenant, c.id, c.requested_at from waggle.child_cancellation c
where c.requested_at >= $1 order by c.requested_at limit $2::int
