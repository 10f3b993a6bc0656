-- LetterMessageID: the message ID in dead letter $1. Locks nothing.
select d.message_id from waggle.dead_letter d where d.id between $1::bigint and $1 order by d.id limit 1
