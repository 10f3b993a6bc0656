-- Finish: nothing is left to repair after the step at $1. Locks the step's row.
update waggle.setting set value = value || '{"repairing": false}' where name = 'clock:step' and changed_at = $1
