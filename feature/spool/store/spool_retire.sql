-- RetireSpool. A checkpoint outlives its file by 30 days, because a peer or a volume snapshot may still hold a copy.
-- Locks the checkpoint row, and expired ones without waiting.
with expired as (
  delete from waggle.setting
  where name = any (array(
    select name from waggle.setting
    where name > 'spool:' and name < 'spool;' and name <> 'spool:' || $1::text
      and value ? 'retired' and changed_at < now() - interval '720 hours'
    limit 100 for update skip locked))
)
update waggle.setting set value = value || '{"retired":true}', changed_at = clock_timestamp() where name = 'spool:' || $1::text
