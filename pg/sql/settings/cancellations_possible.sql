-- mayHaveCancellations: the flag of group $1. Locks nothing.
select exists (select from waggle.consumer_group g where g.id = $1 and g.cancels)
