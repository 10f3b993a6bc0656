-- last: the number before the next one that a sequence issues. Needs the select privilege on it.
select last_value - (not is_called)::int from {sequence}
