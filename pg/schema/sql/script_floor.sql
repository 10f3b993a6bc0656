-- Locks out the builds that lack step %[1]d, unless one of them is live.
do $$
declare
  older text;
begin
  lock table waggle.gate in access exclusive mode;
  select string_agg(name || ' (version ' || version || ')', ', ' order by name) into older from waggle.broker
  where system_knows < %[2]d and left_at is null and seen_at > clock_timestamp() - make_interval(secs => %[3]d);
  if older is not null then
    raise 'these brokers would be locked out, so stop or upgrade them first: %%', older;
  end if;
  update waggle.gate set system_floor = greatest(system_floor, %[1]d);
end $$