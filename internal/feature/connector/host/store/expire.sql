-- Expire: removes up to $1 expired rows. Skips locked ones.
delete from waggle.source_key
where ctid = any(array(select ctid from waggle.source_key where expires_at <= now() order by expires_at limit $1 for update skip locked))
