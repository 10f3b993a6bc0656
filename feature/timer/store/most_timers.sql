-- MostTimers: an upper bound for the timers of all tenants. A row takes more than 100 bytes, and its entry in the primary key at
-- least 36. Reads no page and locks nothing.
select least(pg_relation_size('waggle.timer') / 100, pg_relation_size('waggle.timer_pkey') / 36)
