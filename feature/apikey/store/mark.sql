-- ReadMark: every broker's poll. It takes no row locks.
-- scans api_key: the count reveals a key that was deleted by hand, and the number of keys is limited
select coalesce((select version from waggle.api_key_version where one), 0), (select count(*) from waggle.api_key)
