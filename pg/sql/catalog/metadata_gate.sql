-- EnableMetadata: raises the record floor to $2 if the system floor is at least $1. Locks the gate's row.
update waggle.gate set record_floor = greatest(record_floor, $2::int) where system_floor >= $1::int
