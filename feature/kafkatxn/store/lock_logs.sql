-- Publish: locks the partitions $1 as an append does.
select from waggle.partition p where p.id = any ($1::bigint[]) order by p.id for no key update
