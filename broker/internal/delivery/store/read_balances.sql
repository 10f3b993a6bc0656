-- Lock, under lock_group.sql: the balances that the changes of group $1 after version $3 of generation $2 have left.
select r.version, r.taken_at, r.full_at, r.balances, ''::bytea from waggle.task_rate r
where r.group_id = $1 and r.generation = $2 and r.version > $3
order by r.version
