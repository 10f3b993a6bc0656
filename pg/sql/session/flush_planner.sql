-- Settings of a connection that serves flushes (prepareFlush). With pages and comparisons for nothing, rows are all that
-- counts: the index is probed for each key even when the table was so small at planning time that reading all of it seemed
-- cheaper. A table that was empty then makes both cost the same, and a plain join may read the whole index for each row. So what is
-- looked up for a row stands in a lateral subquery with a limit, which is no join to the planner, and in a scalar one instead of exists.
select set_config('plan_cache_mode', 'force_generic_plan', false), set_config('enable_seqscan', 'off', false),
       set_config('enable_bitmapscan', 'off', false), set_config('enable_material', 'off', false),
       set_config('enable_hashjoin', 'off', false), set_config('enable_mergejoin', 'off', false),
       set_config('random_page_cost', '0', false), set_config('cpu_operator_cost', '0', false),
       set_config('cpu_index_tuple_cost', '0', false), set_config('jit', 'off', false)
