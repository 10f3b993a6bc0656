-- checkAPIKeys: whether the table of API keys exists. Locks nothing.
select to_regclass('waggle.api_key') is not null
