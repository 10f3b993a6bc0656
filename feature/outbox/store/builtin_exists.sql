-- Check: whether waggle.outbox exists. `migrate down` can leave it in place without its migration. Locks nothing.
select to_regclass('waggle.outbox') is not null
