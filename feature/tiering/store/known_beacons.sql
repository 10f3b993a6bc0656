-- KnownBeacons: those of the beacons $1 that are recorded, and whether each is inherited. Locks nothing.
select b.name, b.inherited_at is not null from waggle.object_beacon b where b.name = any ($1::text[])
