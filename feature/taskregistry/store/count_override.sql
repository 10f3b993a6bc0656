-- WriteOverride, DeleteOverride, after lock_app.sql: adds $2 to the number of overrides of app $1.
update waggle.limit_app set overrides = overrides + $2 where id = $1
