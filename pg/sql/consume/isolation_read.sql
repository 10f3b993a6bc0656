-- AckTx.Isolation, under the cursor's lock. State from before a seek has another generation than $2 and does not count.
select isolated_to, isolated_offset, isolated_attempts
from (select * from waggle.cursor c where c.id >= $1 and c.id <= $1 order by c.id desc limit 1) c
where isolated_generation = $2
