-- UnregisterSpool. Locks the directory's row.
delete from waggle.setting where name = 'spooldir:' || $1::text
