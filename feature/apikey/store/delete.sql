-- Delete: revokes a key, after advance.sql. It locks the key.
delete from waggle.api_key where id = $1
