# The linters for new code. deploy/dev/lint/run.sh applies them to the lines that changed since release 0.3.0.
version: "2"
linters:
  default: standard
  enable: [lll, revive]
  # `make check` runs vet and staticcheck, which includes unused, on all lines. Only the checks that they lack run here.
  disable: [unused]
  settings:
    govet:
      disable-all: true
      enable: [inline]
    staticcheck:
      checks: ["QF*", ST1023]
    lll:
      line-length: 120
      tab-width: 4
    revive:
      rules:
        - name: exported
          arguments: [disable-stuttering-check]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
run:
  allow-serial-runners: true
