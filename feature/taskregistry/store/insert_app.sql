-- InsertApp, after lock_queues.sql and raise_generation.sql: stores the app $2 of tenant $1 with the secret $4 under key $3, unless it exists.
insert into waggle.limit_app (tenant, name, secret_key, secret) values ($1, $2, $3, $4) on conflict (tenant, name) do nothing
