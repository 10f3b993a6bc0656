-- highest: the highest ID in a column. A group with key or message delivery has the negative of the value that it drew.
select greatest(max("{column}"), -min("{column}"), 0)::bigint from waggle."{table}"
