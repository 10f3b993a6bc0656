- name: a commit with an unknown outcome is applied twice
  file: internal/feature/group.go
  old: " || broker.CauseOf(err).Reason == fault.OutcomeUnknown"
  new: ""
  package: internal/feature
  test: TestAGroupRetriesOnlyWhatWasRolledBack

- name: an unlisted tenant is admitted
  file: internal/feature/gate.go
  old: len(g.env.Tenants) > 0
  new: "false"
  package: internal/feature
  test: TestAGateAdmitsOnlyListedTenants

- name: a tenant exceeds its rate
  file: internal/feature/gate.go
  old: AllowN(time.Now(), operations)
  new: AllowN(time.Now(), 0)
  package: internal/feature
  test: TestEachTenantHasItsOwnRate

- name: an ephemeral ack ignores the epoch
  file: internal/feature/ephemeral/consume.go
  old: " || p.epoch != id.Epoch"
  new: ""
  package: internal/feature/ephemeral
  test: TestAnAckNeedsALeaseOfItsGroupAndEpoch

- name: an ephemeral listing shows another tenant's queues
  file: internal/feature/ephemeral/report.go
  old: "range s.queues {\n\t\tif name.Tenant == tenant {"
  new: "range s.queues {\n\t\tif true {"
  package: internal/feature/ephemeral
  test: TestTenantsAreIsolated

- name: ephemeral queues of other tenants count toward the quota
  file: internal/feature/ephemeral/declare.go
  old: other.Tenant == name.Tenant && other != name
  new: other != name
  package: internal/feature/ephemeral
  test: TestTenantsAreIsolated
