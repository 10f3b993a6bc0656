-- ReadState: the server's time, and the state of the alerts, which is null before the first one. Locks nothing.
select clock_timestamp(), (select s.value from waggle.setting s where s.name = 'alerts')
