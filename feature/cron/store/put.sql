-- Put: creates or replaces a schedule, and locks it. The next tick is kept if the timing is unchanged, and otherwise left to advance.sql.
insert into waggle.schedule as s (tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, content, size, sealed)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)
on conflict (tenant, name) do update
set cron = $3, timezone = $4, catch_up = $5, queue = $6, partition = $7, producer_sub = $8, content = $9, size = $10, sealed = $11,
  next_at = case when s.cron = $3 and s.timezone = $4 then s.next_at end
returning next_at, last_at, clock_timestamp(), s.xmax = 0
