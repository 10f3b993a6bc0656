-- ReadAnswer: the consumer that has been named in call $2 under the name $1, or the empty text. Locks nothing.
select coalesce((select c.name from waggle.group_worker c where c.queue_id = 0 and c.group_name = $1 and c.digest = $2), '')
