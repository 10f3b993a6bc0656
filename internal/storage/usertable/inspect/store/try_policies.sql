-- Access: whether a condition holds for all the sample rows $1. Reads no row of the table.
-- The placeholders are the condition, the table, and the table's name without its schema.
select bool_and(coalesce(%s, false))::text from json_populate_recordset(null::%s, $1::text::json) %s
