-- ReadFloor: the minimum compatible version. Locks nothing.
select system_floor from waggle.gate
