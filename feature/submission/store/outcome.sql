-- Claim: reads the outcome of submission $2 of the reserved tenant $1. Locks nothing.
select value from waggle.kv where tenant = $1 and namespace = 'submitted forms' and key = $2
