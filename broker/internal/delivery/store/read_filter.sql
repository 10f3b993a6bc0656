-- Load: the topics and filter of group $1. Locks nothing.
select g.topics, g.filter from waggle.consumer_group g where g.id = $1
