-- ReadMark: every broker's poll. It takes no row locks.
select coalesce((select version from waggle.api_key_version where one), 0), (select count(*) from waggle.api_key)
