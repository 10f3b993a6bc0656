- name: a budget has no limit
  file: internal/lib/budget/budget.go
  old: "b.used+growth > limit"
  new: "false"
  package: internal/lib/budget
  test: TestATimeoutLeavesTheHoldUnchanged
- name: small requests overtake a waiting one
  file: internal/lib/budget/budget.go
  old: "h.budget.Waiting()"
  new: "false"
  package: internal/lib/budget
  test: TestAnOversizedRequestPassesAloneAndInOrder
- name: new uploads are evicted
  file: internal/lib/budget/uploads.go
  old: "age >= uploadGrace"
  new: "age >= 0"
  package: internal/lib/budget
  test: TestTheSlowestUploadIsEvictedFirst
- name: slow uploads keep the share of a source
  file: internal/feature/connector/inbound/memory.go
  old: "l.memory.uploads.EvictSlowest(l.mayEvict)"
  new: "false"
  package: api
  test: TestSlowUploadsDoNotUseUpTheShareOfASource
- name: a flooded source evicts the uploads of another
  file: internal/feature/connector/inbound/memory.go
  old: "m.held[other.source] >= m.held[l.source]"
  new: "true"
  package: internal/feature/connector/inbound
  test: TestAFloodedSourceDoesNotEvictTheUploadsOfAnother
- name: slow uploads keep the SQS budget
  file: internal/frontend/sqs/request.go
  old: "other.memory.Size() > 0"
  new: "false"
  package: internal/frontend/sqs
  test: TestSlowUploadsDoNotUseUpTheBudget
- name: buffers have no minimum size
  file: node/memory_sizes.go
  old: "max(eighth, leastBuffer)"
  new: "eighth"
  package: node
  test: TestBuffersFollowFromTheMemoryLimit

- name: a fast upload is evicted
  file: internal/lib/budget/uploads.go
  old: "lowest := fastUpload"
  new: "lowest := math.Inf(1)"
  package: internal/lib/budget
  test: TestAFastUploadIsSafeUntilItStalls
