-- Failed: the first 1,000 rows that could not be stored.
-- scans outbox: its index holds only the failed rows
-- scans application_outbox: its index holds only the failed rows
select id, left(topic, 1024), coalesce(last_error, '') from "rows" r where failed order by sequence limit 1000
