-- Change.Queue, under lock_group.sql: deletes the changes of group $1 in ($2, $3].
delete from waggle.open_message_change where group_id = $1 and version > $2 and version <= $3
