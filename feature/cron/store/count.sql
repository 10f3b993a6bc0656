-- Count. Locks nothing.
select count(*) from waggle.schedule where tenant = $1
