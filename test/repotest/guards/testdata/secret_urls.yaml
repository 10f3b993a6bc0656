# No part of a password in a URL is printed.
- name: an ambiguous URL is not masked
  file: internal/lib/secreturl/mask.go
  old: "if !strings.ContainsAny(credentials, \"/?#,\") {"
  new: "if true {"
  package: internal/lib/secreturl
  test: TestNoPartOfAPasswordIsShown
- name: a password that has ended early is shown as a path
  file: internal/lib/secreturl/url.go
  old: "if strings.Contains(rest, \"@\") {"
  new: "if false {"
  package: internal/lib/secreturl
  test: TestNoPartOfAPasswordIsShown
- name: an ambiguous database URL is not masked
  file: internal/lib/secreturl/postgres.go
  old: "if strings.Contains(address, \"@\") || slices"
  new: "if false && slices"
  package: internal/lib/secreturl
  test: TestNoPartOfAPasswordIsShown
- name: a failed connection is not masked
  file: internal/storage/pgconnect/secrets.go
  old: "if mask.IsZero() {"
  new: "if true {"
  package: internal/storage/pgconnect
  test: TestAFailedLookupNamesNoPartOfAPassword
- name: an address is quoted with its credentials
  file: node/config_secrets.go
  old: "addressFlag.MatchString(flag) &&"
  new: "false &&"
  package: cli
  test: TestMistypedSecretsAreNotPrinted
- name: a mistyped proxy is dialled
  file: internal/lib/secreturl/url.go
  old: "if strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, \"@\") {"
  new: "if false {"
  package: internal/lib/secreturl
  test: TestAProxyWhosePasswordEndsEarlyIsRefused
