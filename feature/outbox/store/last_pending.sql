-- CheckUnmigrated: the highest sequence of a row that is pending, whether or not it is due. Locks nothing.
select coalesce((select sequence::bigint from "rows" r where pending and sequence > 0 order by r.sequence desc limit 1), 0)
