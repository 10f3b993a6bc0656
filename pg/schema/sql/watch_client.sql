-- Apply and Migration, before the first lock: ends a statement whose client is gone, because it would keep the schema lock.
-- A server that cannot watch a socket refuses the value.
do $$
begin
  set client_connection_check_interval = '1s';
exception when invalid_parameter_value or undefined_object or feature_not_supported or insufficient_privilege then
  null;
end
$$
