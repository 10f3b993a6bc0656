package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/cli/internal/declared"
	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

// tenantSite runs commands for a tenant of its own.
type tenantSite struct {
	*testing.T
	url, tenant, database string
	client                *client.Client
}

// eachInTenant runs the cases on one broker, which refuses to store a schedule called refused.
func eachInTenant(t *testing.T, cases map[string]func(tenantSite)) {
	database := pgtest.New(t, pgtest.Finalized()).URL
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: database,
		Logger:      slog.New(slog.DiscardHandler),
		Configure: func(c *node.Config) {
			c.NeverLead, c.Tenancy, c.TrustedProxy = true, true, true
			c.Limits.Queues = 8
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close(context.WithoutCancel(t.Context()))) })

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/schedules/refused" {
			http.Error(w, "not now", http.StatusConflict)
			return
		}
		e.Handler().ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	for name, test := range cases {
		t.Run(name, func(t *testing.T) { test(tenantSite{T: t, url: server.URL, database: database}.another()) })
	}
}

func (s tenantSite) another() tenantSite {
	s.tenant = uuid.NewString()
	s.client = testkit.NewClientOf(s.T, client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	return s
}

func (s tenantSite) run(code int, stdin, command string) outcome {
	s.Helper()
	got := run(s.T, stdin, append(strings.Fields(command), "--url", s.url, "--tenant", s.tenant)...)
	requireCode(s.T, code, got)
	return got
}

func (s tenantSite) do(command string) outcome {
	s.Helper()
	return s.run(ExitDone, "", command)
}

func (s tenantSite) apply(code int, file string) outcome {
	s.Helper()
	return s.run(code, file, "apply -f -")
}

func TestExportAndApply(t *testing.T) {
	t.Parallel()
	eachInTenant(t, map[string]func(tenantSite){
		"round trip":  anExportRecreatesEverything,
		"errors":      allErrorsPrecedeAnyChange,
		"removal":     removalNeedsConfirmation,
		"merge":       unnamedSettingsStay,
		"failure":     aFailureSaysWhatWasDone,
		"race":        anOutdatedPlanStops,
		"limit":       limitsCoverTheWholeFile,
		"warnings":    optionsWithoutEffectWarn,
		"many groups": anExportHasAllPages,
		"tasks":       aFilePausesAndResumesTasks,
	})
}

const awkwardFile = `
queues:
  no:
    options: {retryBackoffMs: 5s, retentionEnabled: true, completedRetentionSeconds: 1h, maxBytes: 1GiB}
    groups:
      1e3: {delivery: key, maxInFlight: 50, ratePerSecond: 0.5, historySeconds: 7d}
      "a\nb\e[2J": {topics: [a.*], filter: "@.payload.n < 1"}
      __QUEUE_MODE__:
  "<<": {options: {defaultPartition: 0}}
  no.retry.1e3:
  a/messages: {groups: {..: {paused: true}}}
schedules:
  big: {cron: "0 6 * * MON", queue: no, key: "", headers: {b: 1, a: <}, payload: {z: 12345678901234567890123, a: 1.10}}
  spaced/run: {cron: "@daily", queue: no, key: k, partition: Default, paused: true, payloadJSON: '{"a": "\u00e9"}'}
  text: {cron: "@daily", queue: no, payload: "a\n", wire: {encoding: text}}
  tombstone: {cron: "@daily", queue: no, payload: null}
`

func anExportRecreatesEverything(s tenantSite) {
	require.NotContains(s, s.apply(ExitDone, awkwardFile).stdout, "\x1b")
	require.Equal(s, "no changes\n", s.apply(ExitDone, awkwardFile).stdout)
	s.run(ExitDone, "1", "push shop.pushed")
	exported := s.do("export").stdout
	require.Contains(s, exported, "maxBytes: 1GiB")
	require.Equal(s, "[]\n", s.run(ExitDone, exported, "apply -f - --json").stdout)
	require.NotContains(s, s.do("export shop.*").stdout, `"no"`)

	other := s.another()
	require.Equal(s, "queues: {}\n", other.do("export").stdout)
	groups, err := other.client.Admin().Declarations(s.Context(), client.DeclaredGroup)
	require.NoError(s, err)
	require.Empty(s, groups)

	other.apply(ExitDone, exported)
	require.Equal(s, exported, other.do("export").stdout)
	for name, payload := range map[string]string{
		"big": `{"z":12345678901234567890123,"a":1.10}`, "spaced/run": `{"a": "\u00e9"}`, "tombstone": "null",
	} {
		require.Contains(s, other.do("schedule get "+name).stdout, "payload: "+payload)
	}
}

func allErrorsPrecedeAnyChange(s tenantSite) {
	_, err := s.client.Push(s.Context(), []client.Item{{Queue: "used", Key: "k", Payload: []byte("1")}})
	require.NoError(s, err)
	s.do("pop used --group busy --from beginning")
	before := s.do("export").stdout

	got := s.apply(ExitUsage, `queues:
  fine: {}
  used:
    options:
      retryLimt: 1
      leaseTime: soon
      paused: yes
      retryLimit: -1
      keyPartitions: 4
      maxBytes: 1GiB
      encryptionEnabled: true
    groups:
      busy: {delivery: key}
      mixed: {delivery: partition, maxInFlight: 5}
      filtered: {filter: "@.("}
      destination:x: {}
  "a\nb": {}
schedules:
  a:
    queue: fine
    timezone: Mars
    cron: 61 * * * *
    payloadJSON: "{"
  b: {cron: "@daily"}
`)
	var lines []string
	for line := range strings.Lines(got.stderr) {
		lines = append(lines, strings.Split(line, ":")[1])
	}
	require.Equal(s, "5 6 7 8 9 10 11 13 14 15 16 17 21 22 23 24", strings.Join(lines, " "), got.stderr)
	require.Contains(s, got.stderr, "stdin:5: queues.used.options.retryLimt: unknown key; did you mean retryLimit?")
	require.Equal(s, before, s.do("export").stdout)
}

func removalNeedsConfirmation(s tenantSite) {
	s.run(ExitDone, "7", "push q")
	s.do("group configure old --queue q --delivery partition --from end")
	before := s.do("export").stdout

	const file = `queues: {q: {options: {retentionEnabled: true, completedRetentionSeconds: 1h},
  groups: {old: {delivery: key}, new: {}}}}`
	require.Contains(s, s.apply(ExitRefused, file).stdout, "! can remove consumed messages")
	s.run(ExitDone, file, "apply -f - --dry-run --yes")
	require.Equal(s, before, s.do("export").stdout)

	require.Contains(s, s.run(ExitDone, file, "apply -f - --yes").stdout, "create group new of q\nupdate queue q\n")
	require.Equal(s, "7\n", s.do("pop q --group new --data-only").stdout)
	require.Empty(s, s.do("pop q --group old").stdout)
}

func unnamedSettingsStay(s tenantSite) {
	s.apply(ExitDone, `{queues: {q: {options: {paused: true, retryLimit: 9}, groups: {g: {paused: true}}}},
  schedules: {s: {cron: "@daily", queue: q, paused: true}}}`)
	s.apply(ExitDone, `{queues: {q: {options: {retryLimit: null}, groups: {g: {ratePerSecond: 1}}}},
  schedules: {s: {cron: "@hourly"}}}`)
	require.YAMLEq(s, `{queues: {q: {options: {paused: true}, groups: {g: {paused: true, ratePerSecond: 1}}}},
  schedules: {s: {cron: "@hourly", queue: q, paused: true}}}`, s.do("export").stdout)
}

func aFailureSaysWhatWasDone(s tenantSite) {
	got := s.apply(ExitFailed, `{schedules: {refused: {cron: "@daily", queue: q}}, queues: {q: {}}}`)
	require.Contains(s, got.stdout, "applied: create queue q\nstopped at: create schedule refused\n")
	require.Contains(s, got.stderr, "stopped after 1 of 2 changes")
}

func anOutdatedPlanStops(s tenantSite) {
	s.do("queue configure q")
	file := declared.Parse("f", []byte("queues: {q: {options: {retentionSeconds: 1}}}"))
	changes, err := file.Plan(s.Context(), s.client)
	require.NoError(s, err)

	s.do("queue configure q retentionEnabled=true")
	require.ErrorContains(s, declared.Apply(s.Context(), s.client, changes), "another client")
}

func limitsCoverTheWholeFile(s tenantSite) {
	const file = "queues:\n a:\n b:\n c:\n d:\n e:\n f:\n g:\n h:\n"
	require.Contains(s, s.apply(ExitUsage, file+" i:\n").stderr, "stdin:10: queues.i: the tenant would have too many")
	s.apply(ExitDone, file)
}

func optionsWithoutEffectWarn(s tenantSite) {
	for range 2 {
		got := s.apply(ExitDone, "queues:\n q:\n  options:\n   ttl: 1h\nschedules: {s: {cron: '@daily', queue: Q}}")
		require.Contains(s, got.stderr, "stdin:5: schedules.s.queue: this queue does not exist")
		require.Contains(s, got.stderr, "stdin:4: queues.q.options.ttl: ttl has no effect")
	}
}

func anExportHasAllPages(s tenantSite) {
	file := "queues:\n a: &a\n  groups:\n"
	for i := range 51 {
		file += fmt.Sprintf("   g%d:\n", i)
	}
	s.apply(ExitDone, file+" b: *a\n")
	require.Equal(s, 102, strings.Count(s.do("export").stdout, "{}"))
}
