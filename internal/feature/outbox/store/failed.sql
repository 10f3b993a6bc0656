select id, left(topic, 1024), coalesce(last_error, '') from "rows" r where failed order by sequence limit 1000
