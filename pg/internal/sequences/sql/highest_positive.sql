-- highest: the highest ID in a column whose negative values do not come from the sequence.
-- scans touched: the highest ID in use can be in any row, here and in the other tables
select greatest(max("{column}"), 0)::bigint from waggle."{table}"
