-- Retry: makes failed rows of an application's table pending again.
-- scans application_outbox: its index holds only the failed rows
update "outbox" set "state" = 'pending', "last_error" = null where "state" = 'dead' and $1 in ('', "id"::text)
