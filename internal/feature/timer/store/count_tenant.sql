-- CountTenant. Locks nothing.
select count(*) from waggle.timer where tenant = $1
