-- Examination.Speed: a trip to the server and back.
select 1
