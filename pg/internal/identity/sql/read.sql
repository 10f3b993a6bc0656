-- Guard.Check: the cluster ID, or the nil UUID if no broker has started on this database. Takes no row lock.
select coalesce((select i.cluster_id from waggle.installation i), '00000000-0000-0000-0000-000000000000')
