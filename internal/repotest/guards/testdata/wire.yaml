- name: group settings are changed for the default tenant
  file: api/group_settings.go
  old: request.Tenant = x.tenant
  new: request.Tenant = broker.DefaultTenant
  package: api
  test: TestGroupSettingsNeedARoleAndUseTheTenantOfTheToken
- name: group settings are read from the default tenant
  file: api/group_settings.go
  old: x.r.Context(), x.tenant, queue, group
  new: x.r.Context(), broker.DefaultTenant, queue, group
  package: api
  test: TestGroupSettingsNeedARoleAndUseTheTenantOfTheToken
- name: a pop after acks reads the default tenant
  file: api/ack_pop.go
  old: "Tenant: x.tenant,"
  new: "Tenant: broker.DefaultTenant,"
  package: api
  test: TestAckAndPopNeedsTheRoleOfAPopAndUsesTheTenantOfTheToken
- name: a client that has gone keeps the lease of a pop after acks
  file: api/ack_pop.go
  old: x.abandonPop(answer)
  new: x.abandonPop(nil)
  package: api
  test: TestAckAndPopLeasesNothingToAClientThatHasGone
- name: the client hands out a partition lease without the echo
  file: client/delivery_mode.go
  old: "!r.Delivery.leasesMessages() || r.AutoAck"
  new: "true"
  package: client
  test: TestAPopWithoutTheEchoIsReleased
- name: a failed pop with AutoAck is repeated after acks
  file: client/ack_pop.go
  old: r.AutoAck && !neverHappened(failure)
  new: "false"
  package: client
  test: TestAckAndPopIsRetriedLikeAPop
