-- CountLeases: the live leases of the groups $1, which use key or message delivery. Needs schema step 16. Locks nothing.
select count(distinct o.lease) from waggle.open_message o
where o.group_id = any ($1::bigint[]) and o.leased and o.due_at > clock_timestamp()
