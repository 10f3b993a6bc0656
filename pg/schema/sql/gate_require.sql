-- LockOutEarlier: raises the floor to $1 if it is lower and that step is applied. Only then does it lock the gate's row.
update waggle.gate set system_floor = $1::int
where system_floor < $1::int and exists (select from waggle.schema_step where scope = 'system' and version = $1::int)
