update "outbox" set "state" = 'pending', "last_error" = null where "state" = 'dead' and $1 in ('', "id"::text)
