-- FindApp: the app $2 of tenant $1, if it has had a limit. It is read newest version first. Locks nothing.
select a.id, a.secret_key, a.secret from waggle.limit_app a where a.tenant = $1 and a.name between $2 and $2 order by a.name desc limit 1
