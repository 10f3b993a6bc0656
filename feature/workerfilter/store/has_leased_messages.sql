-- HasLeases: whether group $1, which has key or message delivery, has a live lease. Locks nothing.
select exists (select from waggle.open_message o where o.group_id = $1 and o.leased and o.due_at > now())
