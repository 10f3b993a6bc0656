- name: a fixed Content-Type is not sent
  file: internal/feature/connector/headers.go
  old: strings.EqualFold(name, "Content-Type")
  new: strings.EqualFold(name, "")
  package: internal/feature/connector/host
  test: TestTheSettingsOfAnHTTPDestinationReachItsReceiver

- name: a fixed Host is not sent
  file: internal/feature/connector/webhook/send.go
  old: request.Host = host
  new: _ = host
  package: internal/feature/connector/host
  test: TestTheSettingsOfAnHTTPDestinationReachItsReceiver

- name: a proxy is asked for the fixed Host
  file: internal/feature/connector/webhook/send.go
  old: request.URL.Scheme == "http"
  new: request.URL.Scheme == ""
  package: internal/feature/connector/webhook
  test: TestAFixedHostDoesNotChangeWhereAProxySendsTheRequest

- name: a setting without a test goes unnoticed
  file: internal/feature/connector/intake.go
  old: Burst int `yaml:"burst"`
  new: |-
    Burst int `yaml:"burst"`
    Added int `yaml:"added"`
  package: internal/feature/connector
  test: TestEverySettingHasATest

- name: a warning keeps a released file from loading
  file: internal/feature/connector/warning.go
  old: d.warnings = append(d.warnings, warning)
  new: d.errs = append(d.errs, warning)
  package: internal/feature/connector
  test: TestASettingWithoutEffectLoadsWithAWarning

- name: either spelling of a column can be used
  file: internal/feature/connector/warning.go
  old: delete(mapping, name)
  new: _ = name
  package: internal/feature/connector
  test: TestTheFirstSpellingOfAColumnIsUsed

- name: a store that answers a condition with status 400 stalls the archive
  file: internal/feature/connector/s3/bucket.go
  old: return !isTooLarge(response) && !isTransient(response)
  new: return false
  package: internal/feature/connector/s3
  test: TestAStoreGetsOnlyTheOptionalHeadersThatItImplements
