-- ConfigureTx.EnableReferences: raises the record floor to $1. Locks the gate's row.
update waggle.gate set record_floor = greatest(record_floor, $1::int)
