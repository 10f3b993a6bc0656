-- ImportMessage, under lock_app.sql: records that job $2 of queue $1 has received the message $3 in another deployment.
with dropped as (
  update waggle.job_message set body = null where queue_id = $1 and job = $2 and id = $3 and (body is null) is false
  returning size
)
update waggle.job_mailbox b set unread = b.unread - 1, bytes = b.bytes - d.size from dropped d where b.queue_id = $1 and b.job = $2
