-- Delete: answers the options. Locks the declaration.
delete from waggle.setting where name = 'ephemeral:' || $1::text || ':' || $2::text returning value
