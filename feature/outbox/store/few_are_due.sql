-- Way: whether the due rows fit into one batch. Locks nothing.
select (select true from "due" d offset 2000 limit 1) is null
