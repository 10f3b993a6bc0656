-- Count: the keys of a tenant and of the cluster, after advance.sql has taken the lock.
-- scans api_key: it enforces the limit on the keys of the cluster
select count(*) filter (where tenant = $1), count(*) from waggle.api_key
