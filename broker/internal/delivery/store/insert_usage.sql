-- QueueUsage, under lock_app.sql: what a round has changed of the limits of app $1.
insert into waggle.limit_log (app_id, taken_at, full_at, balances, waiters) values ($1, $2, $3, $4, $5)
