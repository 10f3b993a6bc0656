-- For the relay: finds the due rows without passing those that have failed or are scheduled for later.
create index concurrently if not exists outbox_due on waggle.outbox (scheduled_at, sequence) where last_error is null
