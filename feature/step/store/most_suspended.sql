-- MostSuspended: each suspended job takes more than 30 bytes of this index. Locks nothing.
select pg_relation_size('waggle.replay_suspended') / 30
