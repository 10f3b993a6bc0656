-- Return: the partitions $1 start again if their queue becomes tiered once more. Locks progress rows.
delete from waggle.tier_partition where partition_id = any ($1::bigint[])
