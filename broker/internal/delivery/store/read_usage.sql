-- Share, under lock_app.sql: what the rounds of app $1 have changed of its limits after version $2.
select l.version, l.taken_at, l.full_at, l.balances, l.waiters from waggle.limit_log l
where l.app_id = $1 and l.version > $2
order by l.version
