-- CountLeases: the live leases of the groups $1, which use key or message delivery. Locks nothing.
select count(distinct o.lease) from waggle.open_message o
where o.group_id = any ($1::bigint[]) and o.leased and o.due_at > clock_timestamp()
