-- FloorRaised: whether the floor is at least $1. Locks nothing.
select system_floor >= $1::int from waggle.gate
