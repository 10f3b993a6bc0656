-- SwitchJob: locks the job's row, and answers whether it was enabled.
with held as materialized (select j.name, j.enabled from waggle.job j where j.name = $1::text for no key update)
update waggle.job j set enabled = $2::boolean from held h where j.name = h.name returning h.enabled
