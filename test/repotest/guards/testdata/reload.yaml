- name: a new version of a connector starts beside the old one
  file: internal/feature/connector/host/tasks.go
  old: "\t\t<-previous.done\n"
  new: ""
  package: internal/feature/connector/host
  test: TestVersionsOfAConnectorNeverOverlap

- name: a stopping broker waits for a drain
  file: internal/feature/connector/host/tasks.go
  old: "\t\tcase <-replaced.stopping:\n"
  new: "\t\tcase <-func() chan int { _ = replaced; return nil }():\n"
  package: internal/feature/connector/host
  test: TestAStoppingBrokerDoesNotWaitForADrain

- name: a reload cancels running attempts
  file: internal/feature/connector/host/destination.go
  old: running, stop := withDrain(ctx)
  new: running, stop := context.WithCancel(ctx)
  package: internal/feature/connector/host
  test: TestAReloadLetsASlowAttemptFinish

- name: a removed source stores another tenant's spooled messages
  file: internal/feature/connector/host/reload.go
  old: e.source.isOf(tenant)
  new: e.source != nil
  package: internal/feature/connector/host
  test: TestARemovedSourceIsKeptForItsSpoolForADay

- name: destinations keep any share of memory through reloads
  file: internal/feature/connector/host/reload.go
  old: <= 2*memoryShare(s.file)
  new: '> 0'
  package: internal/feature/connector/host
  test: TestAReloadRestartsADestinationThatHoldsTwiceItsShareOfMemory

- name: a reload accepts an unreachable table
  file: internal/feature/connector/host/reload.go
  old: problems.unchecked,
  new: ""
  package: internal/feature/connector/host
  test: TestARefusedReloadKeepsTheOldFile

- name: a reload accepts a table without privileges
  file: internal/feature/connector/host/reload.go
  old: '&& !isKnown'
  new: '&& !isKnown && false'
  package: internal/feature/connector/host
  test: TestARefusedReloadKeepsTheOldFile

- name: a wait for the rate limit delays a pause
  file: internal/feature/connector/host/rate.go
  old: ' || d.suspended.Load()'
  new: ""
  package: internal/feature/connector/host
  test: TestALowRateSpacesAttemptsButDoesNotDelayAPause

- name: replaced connectors keep their idle connections
  file: internal/feature/connector/host/reload.go
  old: "\t\t\te.table.Pool.Reset()\n"
  new: ""
  package: internal/feature/connector/host
  test: TestManyReloadsKeepFewConnections
