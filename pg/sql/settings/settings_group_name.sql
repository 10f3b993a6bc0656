-- refuseFlows: the name of group $1. Locks nothing.
select g.name from waggle.consumer_group g where g.id = $1
