-- ListQueues: the first $6 names after $4 of the queues of tenant $1 that lie in [$2, $3) and that SQS allows. Unless $5 is empty,
-- only those whose dead-letter queue it is. Locks nothing.
select q.name
from waggle.queue q
where q.tenant = $1 and q.name >= $2::text and q.name < $3::text and q.name > $4::text
  and q.name ~ '^[A-Za-z0-9_-]+([.]fifo)?$' and length(q.name) <= 80
  and ($5::text = '' or q.options #>> '{sqs,deadLetterQueue}' = $5::text)
order by q.name
limit $6::int
