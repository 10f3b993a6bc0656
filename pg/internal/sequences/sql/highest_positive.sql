-- highest: the highest ID in a column whose negative values do not come from the sequence.
select greatest(max("{column}"), 0)::bigint from waggle."{table}"
