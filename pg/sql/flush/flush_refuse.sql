-- Rolls back a flush that must not be committed, because its ids stand in what others appended (Company is Shared) or because the
-- answers could not be read: a cast that cannot succeed. The server logs it as an error; nothing is the matter.
select $1::text::int
