-- highest: the highest ID in a column of arrays.
select coalesce(max(i.id), 0) from waggle."{table}" t, unnest(t."{column}") i (id)
