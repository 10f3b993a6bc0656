-- highest: the highest ID in a column. A group with key or message delivery has the negative of the value that it drew.
-- scans touched: the highest ID in use can be in any row, here and in the other tables
select greatest(max("{column}"), -min("{column}"), 0)::bigint from waggle."{table}"
