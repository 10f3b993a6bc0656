-- Share, under lock_group.sql: locks the app $1, before cursors. The statements after it see all earlier claims of its limited tasks.
-- Each override updates the row, so it is read newest version first, as groups are.
select a.version, a.has_values from waggle.limit_app a where a.id >= $1 and a.id <= $1 order by a.id desc limit 1 for no key update
