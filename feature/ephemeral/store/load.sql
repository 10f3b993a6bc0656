-- Load: all declarations. They are settings, so that they work before an upgrade is finalized. Locks nothing.
select substr(name, 11, 36)::uuid, substr(name, 48), value::text from waggle.setting where name > 'ephemeral:' and name < 'ephemeral;'
