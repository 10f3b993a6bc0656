-- Release: deletes submission $2 of the reserved tenant $1. Locks its row.
delete from waggle.kv where tenant = $1 and namespace = 'submitted forms' and key = $2
