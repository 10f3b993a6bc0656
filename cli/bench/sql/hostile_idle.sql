-- Read by a session that then stays idle in its transaction (hostile case idle).
select (select count(*) from waggle.cursor), (select count(*) from waggle.partition), (select max(base_offset) from waggle.segment)
