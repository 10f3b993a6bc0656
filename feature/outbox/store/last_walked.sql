-- Last: the highest sequence above $1 among the rows that a poll may pass. Locks nothing.
select coalesce((select sequence::bigint from "rows" r where walked and sequence > $1::bigint order by r.sequence desc limit 1), 0)
