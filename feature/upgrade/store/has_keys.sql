-- HasKeys: whether any tenant has an API key.
-- scans api_key: it stops at the first row
select exists (select from waggle.api_key)
