-- Insert: stores an entry of a change that was made $2 s ago, or the progress of one that is stored. Locks its row,
-- which no other request uses.
insert into waggle.audit_entry
  (id, recorded_at, tenant, subject, address, forwarded_for, via, action, queue, target, outcome, old_settings, new_settings, details)
values ($1, clock_timestamp() - make_interval(secs => $2), $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)
on conflict (id) do update set outcome = excluded.outcome, details = excluded.details
