-- HasMessage: whether job $2 of queue $1 has been sent the message $3. Locks nothing.
select exists (select from waggle.job_message m where m.queue_id = $1 and m.job = $2 and m.id = $3)
