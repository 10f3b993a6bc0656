-- Answer: names the consumer $3 in call $2 under the name $1. Locks that row.
update waggle.group_worker set name = $3 where queue_id = 0 and group_name = $1 and digest = $2
