-- Admit: broker $1 opens up to $2 connections to the server, however many peers it has. Locks its row.
update waggle.broker set connections = $2 where start_id = $1
