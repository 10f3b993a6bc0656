-- List: the first $8 rows of replay_rows.sql with a sequence from $6 to $7. Locks nothing.
-- scans application_outbox: an operator's replay selects sent rows by columns that have no index
select id, sequence from ({rows}) r where sequence between $6 and $7 order by sequence limit $8
