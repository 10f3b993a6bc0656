-- Advance: begins every change. Its row lock serializes the changes and comes before the locks on keys. The version follows the clock,
-- so that a change after a restore does not repeat a version that a broker holds.
insert into waggle.api_key_version as v (one, version)
values (true, (extract(epoch from clock_timestamp()) * 1000000)::bigint)
on conflict (one) do update set version = greatest(v.version + 1, excluded.version)
returning version
