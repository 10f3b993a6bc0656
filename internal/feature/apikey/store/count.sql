-- Count: the keys of a tenant and of the cluster, after advance.sql has taken the lock.
select count(*) filter (where tenant = $1), count(*) from waggle.api_key
