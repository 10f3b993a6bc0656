-- Load, under lock_group.sql: the balances of group $1 that may not have refilled. The subquery keeps the scan on task_rate_full.
select r.version, r.taken_at, r.full_at, r.balances, ''::bytea
from (select * from waggle.task_rate r where r.group_id = $1 and r.full_at > now() order by r.full_at offset 0) r
order by r.generation, r.version
