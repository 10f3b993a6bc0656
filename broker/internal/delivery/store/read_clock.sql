-- Share.Send, under lock_app.sql: the server's time.
select clock_timestamp()
