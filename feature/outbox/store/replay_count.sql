-- Count: the number of rows in replay_rows.sql, and their lowest and highest sequence. Locks nothing.
-- scans application_outbox: an operator's replay selects sent rows by columns that have no index
select count(*), coalesce(min(sequence), 0), coalesce(max(sequence), 0) from ({rows}) r
