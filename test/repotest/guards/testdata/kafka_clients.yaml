- name: a read-only token produces
  file: internal/frontend/kafka/produce.go
  old: "c.allows(auth.WriteOnly"
  new: "c.allows(auth.Public"
  package: internal/frontend/kafka
  test: TestProducingNeedsARoleThatMayWrite

- name: a read-only token gets a producer ID
  file: internal/frontend/kafka/produce.go
  old: "case !c.mayProduceSome():"
  new: "case false:"
  package: internal/frontend/kafka
  test: TestProducingNeedsARoleThatMayWrite

- name: Produce ignores the connection's tenant
  file: internal/frontend/kafka/produce.go
  old: "Tenant: c.tenant, "
  new: ""
  package: internal/frontend/kafka
  test: TestProducersStayInTheirTenant

- name: every broker lists every group
  file: internal/frontend/kafka/group_admin.go
  old: "if !coordinated || "
  new: "if !coordinated && false || "
  package: internal/frontend/kafka
  test: TestEachGroupIsListedByOneBroker
