-- For listing and retrying the rows that could not be stored.
create index concurrently if not exists outbox_failed on waggle.outbox (sequence) where last_error is not null
