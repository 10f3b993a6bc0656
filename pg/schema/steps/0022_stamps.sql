-- scope: system
-- kind: additive
-- Stamps: the server's time when a deadline was computed from a duration. A stamp in the future shows that the clock has
-- been set back since, and the difference from its deadline is the duration. See internal/feature/clock.
-- A stamp is not cleared with its deadline, and earlier builds neither write nor clear it.

-- The stamp of lease_expires_at, for a lease or a retry delay.
alter table waggle.cursor add column if not exists stamp timestamptz;

-- The stamp of due_at.
alter table waggle.open_message add column if not exists stamp timestamptz;

-- The stamp of due_at, for a retry delay.
alter table waggle.replay add column if not exists stamp timestamptz;

-- The stamp of deliver_at. It is null if the user named that time.
alter table waggle.timer add column if not exists stamp timestamptz;

-- The stamp of held_until.
alter table waggle.archive add column if not exists stamp timestamptz;
