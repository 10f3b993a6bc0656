-- QueueBalances, under lock_group.sql: the balances that a change of group $1 has left.
insert into waggle.task_rate (group_id, generation, version, taken_at, full_at, balances) values ($1, $2, $3, $4, $5, $6)
