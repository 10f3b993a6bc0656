-- LeaderSession.Bump, first in its transaction: unlike heartbeats, an epoch is durable before anybody hears of it.
select set_config(name, case reset_val when 'off' then 'on' else reset_val end, true) from pg_settings where name = 'synchronous_commit'
