- name: the commands of why act on the default tenant
  file: cli/internal/why/command.go
  old: "slices.Concat(flags, f.connection)"
  new: "slices.Concat(flags, f.connection[:min(2, len(f.connection))])"
  package: cli
  test: TestRemediesWorkAsWritten

- name: the commands of an alert act on the default tenant
  file: internal/domain/health/queues.go
  old: 'if OfTenant(id) == "" {'
  new: 'if true || OfTenant(id) == "" {'
  package: internal/domain/health
  test: TestRemediesReachTheTenantAndTheOutbox
