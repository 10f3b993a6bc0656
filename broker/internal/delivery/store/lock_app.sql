-- Share, under lock_group.sql: locks the app $1, before cursors. The statements after it see all earlier claims of its limited tasks.
select a.version, a.has_values from waggle.limit_app a where a.id = $1 for no key update
