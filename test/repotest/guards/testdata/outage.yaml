- name: a spooled request reaches another tenant's source
  file: internal/feature/connector/host/reload.go
  old: s != nil && s.tenant() == tenant
  new: s != nil
  package: internal/feature/connector/host
  test: TestSpooledRequestsAreKeptFromAnotherTenant

- name: a request overtakes its source's spooled ones
  file: internal/feature/spool/section.go
  old: return s.holdsAny(queuesOf(tenant, items))
  new: return false
  package: internal/feature/spool
  test: TestAFailingSectionKeepsItsOrderAndHoldsUpNothingElse

- name: sources fill the whole spool
  file: internal/feature/spool/section.go
  old: return min(free, s.config.MaxBytes/2-sections.Bytes)
  new: return free
  package: internal/feature/spool
  test: TestSectionsLeaveHalfOfTheSpoolToPushes

- name: a spool starts a broker for any database
  file: internal/feature/spool/installation.go
  old: sha256.Sum256([]byte(address))
  new: sha256.Sum256(nil)
  package: internal/feature/spool
  test: TestAnInstallationIsRecordedPerAddress
