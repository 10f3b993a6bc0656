-- Repair: an object from the future would count as newer than a later copy of the database, whose original needs it.
-- An abandoned upload would also stay until then.
-- scans object: it runs only after the clock was set back, when any row may be affected
with repaired as (
  update waggle.object set created_at = $1::timestamptz
  where ctid = any (array(
    select ctid from waggle.object where created_at > clock_timestamp() limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.object where created_at > clock_timestamp()
