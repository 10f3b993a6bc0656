-- LockOverride: locks the app $1, which waits for its current claim. It is read newest version first.
select a.version, a.overrides from waggle.limit_app a where a.id >= $1 and a.id <= $1 order by a.id desc limit 1 for no key update
