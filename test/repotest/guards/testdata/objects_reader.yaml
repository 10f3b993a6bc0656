- name: a body is not checked
  file: internal/storage/objectread/reader.go
  old: "if one.Matches(one.body[:one.copied]) {"
  new: "if true {"
  package: internal/storage/objectread
  test: TestDamageFailsOnlyItsBodyUntilItIsRepaired
- name: the cache is unbounded
  file: internal/storage/objectread/cache.go
  old: "if c.reserved >= c.capacity {"
  new: "if false {"
  package: internal/storage/objectread
  test: TestConcurrentReadsStayWithinTheMemory
- name: waiting bodies are unbounded
  file: internal/storage/objectread/reader.go
  old: "hold.Resize(ctx, size, queueTimeout)"
  new: "hold.Resize(ctx, 0, queueTimeout)"
  package: internal/storage/objectread
  test: TestRequestsAndWaitingBodiesAreBounded
- name: requests are unbounded
  file: internal/storage/objectread/reader.go
  old: "make(chan struct{}, requests)"
  new: "make(chan struct{}, 1000)"
  package: internal/storage/objectread
  test: TestRequestsAndWaitingBodiesAreBounded
- name: a silent store is awaited
  file: internal/storage/objectread/download.go
  old: "time.AfterFunc(stallTimeout,"
  new: "time.AfterFunc(time.Hour,"
  package: internal/storage/objectread
  test: TestAnOutageDiffersFromAMissingObject
- name: a broken transfer counts as damage
  file: internal/storage/objectread/download.go
  old: "if errors.Is(err, io.EOF) {"
  new: "if err != nil {"
  package: internal/storage/objectread
  test: TestABrokenTransferResumesAndIsNoDamage
- name: a reference may claim any size
  file: internal/storage/objectref/objectref.go
  old: " || r.RunEnd > maxObjectSize"
  new: " || false"
  package: internal/storage/objectref
  test: TestMalformedReferencesAreRefused
