-- HasEncryptedQueue: whether any queue requires encryption. Locks nothing.
-- scans queue: once per start of a broker without a key, and again only while that broker refuses to spool
select exists (select from waggle.queue q where q.options @> '{"encryptionEnabled": true}')
