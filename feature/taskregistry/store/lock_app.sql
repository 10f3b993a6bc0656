-- LockApp: locks the app $1, which waits for its current claim, and counts a change of its overrides. $2 says that it is for one value.
update waggle.limit_app set version = version + 1, has_values = has_values or $2 where id = $1
returning version, overrides
