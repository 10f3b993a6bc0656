-- DeleteQueue, under the locks of its groups: deletes the messages to the jobs of queue $1.
with mailboxes as (
  delete from waggle.job_mailbox where queue_id = $1
)
delete from waggle.job_message where queue_id = $1
