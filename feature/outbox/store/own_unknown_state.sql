-- Check: a state that the relay does not know, if a sample of the table has no other kind. Locks nothing.
-- scans application_outbox: a sample of 100 rows
select coalesce(left(min(state), 100), 'null') from (select "state"::text as state from "outbox" limit 100) sample
having bool_and(state is null or state not in ('pending', 'processing', 'sent', 'dead'))
