-- Change.Queue, under lock_group.sql: records a change of group $1, and deletes the rows $5 that it replaces. Each row is found by
-- its key: a range scan would also visit the dead rows that an old snapshot keeps.
with found as materialized (
  select (select m.ctid from waggle.open_message m where m.group_id = $1 and m.id = i.id) as place
  from unnest($5::bigint[]) as i (id)
), deleted as (
  delete from waggle.open_message m using found f where m.ctid = f.place
)
insert into waggle.open_message_change (group_id, version, token, last_id, deleted) values ($1, $2, $3, $4, $5)
