- name: a source stores a record's credentials
  file: internal/feature/connector/host/arrival.go
  old: "return !connector.IsCredential(name)"
  new: "return true"
  package: internal/feature/connector/host
  test: TestASourceStoresNoCredentialOfARecord

- name: a spooled request loses its encoding
  file: internal/feature/connector/host/spooling.go
  old: "metadata: fields.Metadata,"
  new: "metadata: nil,"
  package: internal/feature/connector/host
  test: TestAnHTTPSourceKeepsAnyPayload

- name: a destination passes on exact headers with credentials
  file: internal/feature/connector/host/outgoing.go
  old: "case connector.IsCredential(name):"
  new: "case false:"
  package: internal/feature/connector/host
  test: TestAWebhookGetsSignedBytesAlsoAfterAReplay

- name: a destination's filter reads bytes as JSON
  file: internal/feature/connector/host/filter.go
  old: "metadata = metadata.WithEncoding(encoding)"
  new: "metadata, stored = metadata.WithEncoding(encoding), m.Data"
  package: internal/feature/connector/host
  test: TestNATSAndAnInboxGetABinaryMessage

- name: a destination sends a header list of any size
  file: internal/feature/connector/host/outgoing.go
  old: 'tooLarge && d.config.Type != "kafka"'
  new: "tooLarge && false"
  package: internal/feature/connector/host
  test: TestOnlyKafkaGetsLargeKeysAndHeaderLists

- name: a destination sends a key of any size in a header
  file: internal/feature/connector/host/outgoing.go
  old: "if len(key) <= maxHeaderKeyBytes {"
  new: "if true {"
  package: internal/feature/connector/host
  test: TestOnlyKafkaGetsLargeKeysAndHeaderLists

- name: a copy does not verify the wire object
  file: cli/internal/queuecopy/finish.go
  old: "if m.Wire != nil {"
  new: "if false {"
  package: cli/internal/queuecopy
  test: TestCopyOfBinaryMessages

- name: a copy reorders headers
  file: cli/internal/queuecopy/exact.go
  old: "if len(wire.Headers) == 0 {"
  new: "if false {"
  package: cli/internal/queuecopy
  test: TestCopyOfBinaryMessages

- name: raw input is cut at its size limit
  file: cli/internal/recordfile/raw.go
  old: "if len(content) > r.max {"
  new: "if false {"
  package: cli/internal/recordfile
  test: TestRawInputIsOneBoundedRecord

- name: the dashboard dumps a whole payload
  file: internal/frontend/dashboard/payload.go
  old: "content[:min(len(content), dumpBytes)]"
  new: "content"
  package: internal/frontend/dashboard
  test: TestDashboardShowsBinaryMessages
