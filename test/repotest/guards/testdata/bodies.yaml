- name: the API reads compressed bytes without a limit
  file: api/body_encoding.go
  old: http.MaxBytesReader(x.w, x.r.Body, limit)
  new: http.MaxBytesReader(x.w, x.r.Body, 100*limit)
  package: api
  test: TestBodiesMayBeCompressed
- name: one source takes all memory
  file: internal/feature/connector/inbound/memory.go
  old: m.shared.Size()-held
  new: m.shared.Size()
  package: internal/feature/connector/inbound
  test: TestOneSourceCannotStarveAnother
- name: decompressed bytes are not counted
  file: internal/feature/connector/inbound/encoding.go
  old: r.Lease.Read(inflated, limit)
  new: (*Lease)(nil).Read(inflated, limit)
  package: internal/feature/connector/inbound
  test: TestDecompressedBytesAreBoundedAndCounted
- name: a source decompresses beyond its limit
  file: internal/feature/connector/host/convert.go
  old: request.Inflate(s.config.BodyLimit())
  new: request.Inflate(1 << 20)
  package: internal/feature/connector/host
  test: TestEncodedBodiesAreVerifiedAsSent
- name: a form has any number of fields
  file: internal/feature/connector/inbound/form.go
  old: count > maxFormFields
  new: "false"
  package: internal/feature/connector/inbound
  test: TestBadFormsAreRefused
- name: a batch has any number of elements
  file: internal/feature/connector/split.go
  old: len(cut.elements) > MaxElements
  new: "false"
  package: internal/feature/connector
  test: TestSplitIsBounded
- name: a batch has any number of values
  file: internal/feature/connector/split.go
  old: countValues(body) > maxBatchValues
  new: "false"
  package: internal/feature/connector
  test: TestSplitIsBounded
- name: a batch multiplies its headers without a limit
  file: internal/feature/connector/host/convert.go
  old: size > maxSplitBytes
  new: size < 0
  package: internal/feature/connector/host
  test: TestABatchWithoutAUsableElementIsRefused
- name: elements share the key of their request
  file: internal/feature/connector/host/convert.go
  old: return shared + "#" + m.Element
  new: return shared
  package: internal/feature/connector/host
  test: TestASharedIDMakesNoElementADuplicateOfAnother
- name: equal elements are duplicates of each other
  file: internal/feature/connector/host/convert.go
  old: seen[digest]++
  new: seen[digest] = 1
  package: internal/feature/connector/host
  test: TestASharedIDMakesNoElementADuplicateOfAnother
- name: a spooled bad element becomes a message
  file: internal/feature/connector/host/spooling.go
  old: "Error: fields.Error,"
  new: ""
  package: internal/feature/connector/host
  test: TestABadElementBecomesADeadLetter
- name: an unauthenticated request uses up the rate limit
  file: internal/feature/connector/host/inbound.go
  old: const detail = "the credentials or the signature are missing or invalid"
  new: s.config.RateLimit.Take(time.Now()); const detail = "invalid"
  package: internal/feature/connector/host
  test: TestSourcesAnswerOverHTTP
- name: a request to a source keeps its memory
  file: api/connectors.go
  old: defer lease.Release()
  new: ""
  package: api
  test: TestAFloodedSourceLeavesRoomForOthers
- name: one source takes every turn
  file: internal/feature/connector/inbound/turns.go
  old: t.own.LoadOrStore(source, make(chan struct{}, 1))
  new: t.own.LoadOrStore(source, make(chan struct{}, 9))
  package: internal/feature/connector/inbound
  test: TestASourceHasOneTurnAtMost
- name: the elements of a batch are not counted as memory
  file: internal/feature/connector/host/convert.go
  old: int64(len(elements)) * arrivalBytes
  new: "0"
  package: internal/feature/connector/host
  test: TestWhatABodyBecomesCountsAsMemory
- name: the headers of a batch are not counted as memory
  file: internal/feature/connector/host/convert.go
  old: max(0, size-len(body))
  new: "0"
  package: internal/feature/connector/host
  test: TestWhatABodyBecomesCountsAsMemory
