-- Next: the time until the earliest tick, at most an hour. Locks nothing.
select least(min(next_at) - clock_timestamp(), interval '1 hour') from waggle.schedule
