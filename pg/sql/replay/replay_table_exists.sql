-- Whether replays can exist. Their table comes with schema step 16. Locks nothing.
select to_regclass('waggle.replay') is not null
