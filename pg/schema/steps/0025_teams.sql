-- scope: system
-- kind: floor
-- API keys, the audit trail, size limits and the activity of groups. Earlier builds would ignore the limits and record no changes.

-- API keys.

select 1;

-- Audit trail.

select 2;

-- Sizes of queues.

select 3;

-- Activity of groups.

select 4;
