-- FindApps: those of the apps $2 of tenant $1 that have had a limit since step 36. Locks nothing.
select a.id, a.name, a.has_values, a.secret_key, a.secret
from unnest($2::text[]) as i (name)
cross join lateral (select * from waggle.limit_app a where a.tenant = $1 and a.name = i.name limit 1) a
