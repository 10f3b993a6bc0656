- name: a form's origin need not be the host that the proxy reports
  file: internal/frontend/dashboard/proxy.go
  old: '!strings.EqualFold(reported.Hostname(), origin.Hostname()) ||'
  new: ''
  package: internal/frontend/dashboard
  test: TestARefusedFormNamesTheCause

- name: a form's origin may have another port
  file: internal/frontend/dashboard/proxy.go
  old: ' || port != cmp.Or(origin.Port(), defaultPort)'
  new: ' || port == "none"'
  package: internal/frontend/dashboard
  test: TestARefusedFormNamesTheCause

- name: an earlier X-Forwarded-Host entry counts
  file: internal/frontend/dashboard/proxy.go
  old: 'list[strings.LastIndex(list, ",")+1:]'
  new: 'strings.Split(list, ",")[0]'
  package: internal/frontend/dashboard
  test: TestARefusedFormNamesTheCause

- name: a refusal repeats a header of any size
  file: internal/frontend/dashboard/proxy.go
  old: 'text(shorten(value, maxShownHeader))'
  new: 'text(value)'
  package: internal/frontend/dashboard
  test: TestARefusalShowsHeadersAsShortText

- name: an API path that contains /ui/ is taken for a prefix
  file: internal/frontend/dashboard/proxy.go
  old: 'if inAPI || '
  new: 'if inAPI && false || '
  package: internal/frontend/dashboard
  test: TestAPrefixThatIsNotStrippedIsExplained
