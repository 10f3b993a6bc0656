-- DueReplays: a time before which no new replay of group $1 can still appear. replay_move.sql takes its time under the group's lock,
-- so there is no row while that is held. Share-locks the group without waiting.
select statement_timestamp() from waggle.consumer_group g where g.id between $1 and $1 order by g.id desc limit 1 for share skip locked
