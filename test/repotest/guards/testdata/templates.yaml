- name: a value is not checked for its characters
  file: internal/feature/connector/address/render.go
  old: return value, t.kind.checkCharacters(value)
  new: return value, nil
  package: internal/feature/connector/address
  test: TestAValueCannotChangeTheMeaningOfAnAddress
- name: a value can reach a system's own addresses
  file: internal/feature/connector/address/kind.go
  old: if strings.HasPrefix(address, prefix) {
  new: if false {
  package: internal/feature/connector/address
  test: TestAValueCannotChangeTheMeaningOfAnAddress
- name: an address has any length
  file: internal/feature/connector/address/kind.go
  old: if len(address) > k.maxBytes {
  new: if false {
  package: internal/feature/connector/address
  test: TestAValueCannotChangeTheMeaningOfAnAddress
- name: a template has any number of placeholders
  file: internal/feature/connector/address/template.go
  old: if strings.Count(text, opening) > maxPlaceholders {
  new: if false {
  package: internal/feature/connector/address
  test: TestBadTemplatesAreRefused
- name: an address can hold a credential
  file: internal/feature/connector/address.go
  old: d.require(!IsCredential(name),
  new: d.require(true,
  package: internal/feature/connector
  test: TestTemplatesAreCheckedAtLoad
- name: the producer keeps every topic
  file: internal/feature/connector/kafka/topics.go
  old: if kept >= s.limit && oldest != "" {
  new: if kept < 0 {
  package: internal/feature/connector/kafka
  test: TestTheProducerKeepsABoundedNumberOfTopics
- name: a missing topic reaches the producer
  file: internal/feature/connector/kafka/topics.go
  old: "if !exists {\n"
  new: "if !exists && false {\n"
  package: internal/feature/connector/kafka
  test: TestMissingTopicsNeverReachTheProducer
