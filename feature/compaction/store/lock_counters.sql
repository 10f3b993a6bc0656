-- lockCounters: locks the statistics rows of partitions $1 in ID order. Retention and the statistics pass do the same
-- before they read segments, so neither sees a change half done. Appends never lock these rows.
select s.partition_id from waggle.partition_stat s where s.partition_id = any ($1::bigint[]) order by s.partition_id for update
