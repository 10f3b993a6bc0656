-- Finish: stores the outcome $3 of submission $2 of the reserved tenant $1. Locks its row.
update waggle.kv set value = $3 where tenant = $1 and namespace = 'submitted forms' and key = $2
