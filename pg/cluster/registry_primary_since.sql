-- PrimarySince: when the registry has a row that the broker has not seen before. Locks nothing.
-- The time of the last replayed commit is by the original's clock, as the copied heartbeats are. The margin covers
-- commits that reach the WAL in another order than that of their timestamps.
select greatest(pg_postmaster_start_time(), pg_last_xact_replay_timestamp() + interval '250 milliseconds')
