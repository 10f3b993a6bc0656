-- DeleteGroup, DeleteQueue and ConfigureGroup, under the lock of group $1: deletes its open messages and their change log.
with changes as (
  delete from waggle.open_message_change where group_id = $1
)
delete from waggle.open_message where group_id = $1
