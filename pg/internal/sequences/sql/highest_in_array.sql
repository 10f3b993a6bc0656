-- highest: the highest ID in a column of arrays.
-- scans lease: the highest ID in use can be in any row
select coalesce(max(i.id), 0) from waggle."{table}" t, unnest(t."{column}") i (id)
