-- DeleteOverride, after lock_app.sql: deletes what app $1 has for the value $3 of limit $2.
delete from waggle.limit_override where app_id = $1 and name = $2 and value_hash = $3
