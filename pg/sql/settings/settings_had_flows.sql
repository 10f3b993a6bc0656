-- refuseFlows: the flag of group $1, which has no column before schema step 27. Locks nothing.
select exists (select from waggle.consumer_group g where g.id = $1 and to_jsonb(g) -> 'flows' = 'true')
