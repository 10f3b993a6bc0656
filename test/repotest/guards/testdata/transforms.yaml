- name: a result may have any size
  file: internal/feature/connector/jsonata/interpreter.go
  old: "if len(text) > i.limits.OutputBytes {"
  new: "if false {"
  package: internal/feature/connector/jsonata
  test: TestFailures

- name: an evaluation may have any depth
  file: internal/feature/connector/jsonata/interpreter.go
  old: "Compile(expression, limits.Depth)"
  new: "Compile(expression, 0)"
  package: internal/feature/connector/jsonata
  test: TestFailures

- name: a payload may have any depth
  file: internal/feature/connector/jsonata/numbers.go
  old: "if depth > maxNesting {"
  new: "if false {"
  package: internal/feature/connector/jsonata
  test: TestFailures

- name: an evaluation may take longer
  file: internal/feature/connector/jsonata/worker.go
  old: "limitTime(r.Limits.Time)"
  new: "limitTime(r.Limits.Time + 30_000_000)"
  package: internal/feature/connector/jsonata
  test: TestRunawayExpressionsEnd

- name: an evaluation may take more memory
  file: internal/feature/connector/jsonata/watchdog.go
  old: "return baseMemory +"
  new: "return 2*baseMemory +"
  package: internal/feature/connector/jsonata
  test: TestRunawayExpressionsEnd

- name: parsing the payload counts as time
  file: internal/feature/connector/jsonata/worker.go
  old: "if err := program.load("
  new: "w.watchdog.limitTime(r.Limits.Time); if err := program.load("
  package: internal/feature/connector/jsonata
  test: TestParsingThePayloadDoesNotCount

- name: a pause of the machine counts as time
  file: internal/feature/connector/jsonata/watchdog.go
  old: "min(clock-w.clock, maxCharge)"
  new: "clock - w.clock"
  package: internal/feature/connector/jsonata
  test: TestAJumpOfTheClockCountsLittle

- name: large numbers lose digits
  file: internal/feature/connector/jsonata/numbers.go
  old: "return math.Abs(number) > maxSafeInteger"
  new: "return math.IsNaN(number)"
  package: internal/feature/connector/jsonata
  test: TestCopiesKeepEveryValue

- name: expressions see credentials
  file: internal/feature/connector/transform.go
  old: "isCredential := IsCredential(name) ||"
  new: "isCredential :="
  package: internal/feature/connector
  test: TestExpressionsSeeNoCredentials

- name: expressions see the header that authenticates the source
  file: internal/feature/connector/host/transform.go
  old: "if !isOwn &&"
  new: "if (true || !isOwn) &&"
  package: internal/feature/connector/host
  test: TestHTTPSourcesTransformAfterExtractingKeys

- name: the transforms of a batch take any time
  file: internal/feature/outbox/transform.go
  old: "time.Since(began) >= cmp.Or(r.budget, transformTime)"
  new: "time.Since(began) < -cmp.Or(r.budget, transformTime)"
  package: internal/feature/outbox
  test: TestSlowTransformsContinueInTheNextPoll

- name: the results of a batch take any memory
  file: internal/feature/outbox/transform.go
  old: "size >= transformBytes"
  new: "size < 0"
  package: internal/feature/outbox
  test: TestLargeResultsEndABatch

- name: a changed row keeps its old result
  file: internal/feature/outbox/transform.go
  old: "rowVersion{row.Sequence, row.Version}"
  new: "rowVersion{row.Sequence, 0}"
  package: internal/feature/outbox
  test: TestARowThatChangesIsTransformedAgain

- name: a queue gets a row from each route
  file: internal/feature/outbox/transform.go
  old: "if !slices.Contains(taken, queue) {"
  new: "if true {"
  package: internal/feature/outbox
  test: TestEachQueueGetsTheTransformOfItsFirstRouteOnce

- name: the transforms of a request take any time
  file: internal/feature/connector/host/convert.go
  old: "(ctx, maxConvertTime, errSlowTransforms)"
  new: "(ctx, time.Hour, errSlowTransforms)"
  package: internal/feature/connector/host
  test: TestSlowTransformsAreNotTheFaultOfABatch

- name: every worker may take the largest payload at once
  file: internal/feature/connector/jsonata/engine.go
  old: "min(memoryLimit(inputBytes), e.workers*baseMemory)"
  new: "int64(baseMemory)"
  package: internal/feature/connector/jsonata
  test: TestLargePayloadsShareTheMemoryOfThePool

- name: any exit of a worker is blamed on the message
  file: internal/feature/connector/jsonata/process.go
  old: "if p.report.blamesRequest() {"
  new: "if p.command.ProcessState.Exited() {"
  package: internal/feature/connector/jsonata
  test: TestASignalIsNotTheMessagesFault

- name: a busy worker outlives its broker
  file: internal/feature/connector/jsonata/watchdog.go
  old: "if os.Getppid() != w.broker {"
  new: "if false {"
  package: internal/feature/connector/jsonata
  test: TestABusyWorkerEndsWithItsBroker
