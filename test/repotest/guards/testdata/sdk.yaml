- name: an older broker gets wire as JSON
  file: client/wire_support.go
  old: "if !finalized {"
  new: "if false && !finalized {"
  package: client
  test: TestAnOlderBrokerNeverGetsWireAsJSON

- name: a lost response is forgotten when the encoding changes
  file: client/push_negotiation.go
  old: "case !refused.Again:"
  new: "case true:"
  package: client
  test: TestALostResponseIsNotForgottenWhenTheEncodingChanges

- name: every offer ends the pause after a refusal
  file: client/push_negotiation.go
  old: "if time.Now().UnixNano() < n.pausedUntil.Load() {"
  new: "if false {"
  package: client
  test: TestARefusedCompactPushIsSentAsJSONWithTheSameIDs

- name: a compact push skips the limits
  file: api/push_compact.go
  old: "pushitem.Check(&item); err != nil"
  new: "pushitem.Check(&item); false && err != nil"
  package: api
  test: TestACompactPushHasTheLimitsOfJSON

- name: a compact push has any number of items
  file: api/push_compact.go
  old: "if count > maxItems {"
  new: "if false {"
  package: api
  test: TestAMalformedCompactPushIsRefused

- name: a compact push has any number of headers
  file: api/push_compact.go
  old: "if count > maxHeaders {"
  new: "if false {"
  package: api
  test: TestAMalformedCompactPushIsRefused

- name: a client of version 1 gets raw bytes
  file: api/compact.go
  old: "payload.JSON(m.Metadata.Encoding(), m.Payload)"
  new: "payload.JSON(payload.Plain, m.Payload)"
  package: client/worker
  test: TestBinaryPayloads

- name: the worker ignores a wire key
  file: client/worker/exclusion.go
  old: "case m.Wire == nil || m.Wire.Key == nil:"
  new: "case true:"
  package: client/worker
  test: TestMessagesWithOneWireKeyFormOneRun
