-- Next: the earliest attempt, if there is one, and the current time. Locks nothing.
select due_at, clock_timestamp() from waggle.timer where due_at is not null order by due_at limit 1
