-- AckTx.Isolation, under the cursor's lock. State from before a seek has another generation than $2 and does not count.
select isolated_to, isolated_offset, isolated_attempts from waggle.cursor where id = $1 and isolated_generation = $2
