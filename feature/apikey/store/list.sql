-- List: the keys of tenant $1, or of all tenants if that is null. Operator keys are included if $2. It takes no row locks.
-- scans api_key: brokers cache all keys, whose number is limited
select id, tenant, name, operator, role, grants, hash, retiring, created_at, expires_at, used_at
from waggle.api_key
where ($1::uuid is null or tenant = $1) and ($2 or not operator)
order by tenant, name
