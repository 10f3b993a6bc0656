-- RaiseFloor: raises the floor to $1 if migration $2 is applied. `migrate down` reverts it under the gate's exclusive lock.
-- Locks the gate's row.
update waggle.gate set system_floor = greatest(system_floor, $1::int)
where exists (select from waggle.schema_step where scope = 'system' and version = $2::int)
