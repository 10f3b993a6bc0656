-- findTopics: the first $1 queues that have been used through the Kafka protocol or have a default partition. Locks nothing.
-- scans queue: a migration command checks the whole installation
select q.name from waggle.queue q
where q.options @> '{"kafka": true}' or q.options ->> 'defaultPartition' <> 'Default'
order by q.name limit $1::int
