-- WriteOverride, DeleteOverride, after lock_app.sql: counts a change of the overrides of app $1, which adds $2 to their number. $3 says that
-- it is for one value.
update waggle.limit_app set version = version + 1, overrides = overrides + $2, has_values = has_values or $3
where ctid = (select a.ctid from waggle.limit_app a where a.id >= $1 and a.id <= $1 order by a.id desc limit 1)
