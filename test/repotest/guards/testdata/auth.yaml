- name: an empty secret verifies a signature
  file: internal/feature/connector/webhook/verify.go
  old: "len(key) == 0 || "
  new: ""
  package: internal/feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: an empty token authenticates
  file: internal/feature/connector/webhook/verify.go
  old: if text == "" {
  new: if false {
  package: internal/feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: a Slack request may be of any age
  file: internal/feature/connector/webhook/verify.go
  old: "!isKnownVersion || !isRecent(timestamp)"
  new: "!isKnownVersion"
  package: internal/feature/connector/webhook
  test: TestASignedTimeMustBeRecent

- name: a Standard Webhooks request may be of any age
  file: internal/feature/connector/webhook/verify.go
  old: id == "" || !isRecent(timestamp)
  new: id == ""
  package: internal/feature/connector/webhook
  test: TestASignedTimeMustBeRecent

- name: any number of signatures is compared
  file: internal/feature/connector/webhook/verify.go
  old: " && len(p.signatures) < maxSignatures"
  new: ""
  package: internal/feature/connector/webhook
  test: TestOnlyTheFirstSignaturesAreCompared

- name: a challenge may have any size
  file: internal/feature/connector/webhook/identify.go
  old: " || len(body) > maxChallengeBytes"
  new: ""
  package: internal/feature/connector/webhook
  test: TestOnlySlacksURLVerificationIsAChallenge

- name: a list may have any number of secrets
  file: internal/feature/connector/auth.go
  old: len(secrets) > maxSecrets
  new: "false"
  package: internal/feature/connector
  test: TestListsOfSecretsAreChecked

- name: any number of errors is listed
  file: internal/lib/yamlfile/error.go
  old: i == MaxErrors
  new: "false"
  package: internal/feature/connector
  test: TestTheListOfErrorsIsBounded

- name: aliases repeat keys without limit
  file: internal/feature/connector/decode.go
  old: max(d.values, d.keys)
  new: d.values
  package: internal/feature/connector
  test: TestAliasesCannotMultiplyTheWork

- name: aliases repeat long values without limit
  file: internal/feature/connector/decode.go
  old: 1 + (len(path)+len(node.Value))/bytesPerValue
  new: "1"
  package: internal/feature/connector
  test: TestAliasesCannotMultiplyTheWork

- name: control characters reach the terminal
  file: internal/lib/yamlfile/error.go
  old: return printable(text)
  new: return text
  package: internal/feature/connector
  test: TestErrorsOfDamagedFilesAreWellFormed
