-- ConfigureTx.EnableDirectWrites: raises the system floor to $1. The gate's row is locked.
update waggle.gate set system_floor = $1::int where system_floor < $1::int
