-- refuseFlows: the name of group $1, if the schema has flows. Its column for them comes with step 27. Locks nothing.
select g.name from waggle.consumer_group g where g.id = $1 and to_jsonb(g) ? 'flows'
