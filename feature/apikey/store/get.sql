-- Get: one key, after advance.sql has taken the lock.
select id, tenant, name, operator, role, grants, hash, retiring, created_at, expires_at, used_at
from waggle.api_key
where tenant = $1 and name = $2
