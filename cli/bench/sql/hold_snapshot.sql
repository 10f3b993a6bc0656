-- Read in a transaction that keeps its snapshot (heldSide).
select count(*) from waggle.installation
