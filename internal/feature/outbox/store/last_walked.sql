-- Last: the highest sequence among the rows that a poll may pass. Locks nothing.
select coalesce((select sequence::bigint from "rows" r where walked and sequence > 0 order by r.sequence desc limit 1), 0)
