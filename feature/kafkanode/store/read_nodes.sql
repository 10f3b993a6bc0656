-- Read: the recorded node IDs. Locks nothing.
select coalesce((select s.value from waggle.setting s where s.name = 'kafka:nodes'), '[]')
