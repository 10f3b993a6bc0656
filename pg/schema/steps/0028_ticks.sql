-- scope: system
-- kind: additive
-- What a schedule remembers of its ticks. Earlier builds neither read nor write these columns.

-- fired_until is the latest planned time that has fired. Unlike last_at, it stays when the clock is set back.
-- last_message is the message ID of the tick at last_at, unless an earlier build has fired that tick.
alter table waggle.schedule
  add column if not exists fired_until timestamptz,
  add column if not exists last_message uuid;
