package growthtest_test

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/cli"
	"waggle/internal/testkit"
)

// unmeasured lists, by reason, the commands, pages and routes that TestOperators leaves out.
var unmeasured = map[string][]string{
	"uses no table": {
		"waggle explain", "waggle version", "waggle help", "waggle completion", "waggle outbox ddl", "waggle inbox ddl",
		"waggle connector test", "GET /ui/sign-in", "GET /ui/sign-out", "GET /auth/login", "POST /auth/logout",
		"POST /internal/api/notify", "POST /api/v1/ephemeral/ack", "GET /api/v1/brokers",
	},
	"is measured by TestTasksAndFlows": {
		"POST /api/v1/tasks/submit", "POST /api/v1/tasks/cancel", "POST /api/v1/flows",
		"GET /api/v1/flows", "GET /api/v1/flows/:id", "GET /api/v1/flows/:id/jobs", "GET /api/v1/flows/:id/inputs",
		"POST /api/v1/flows/:id/cancel",
	},
	"is measured by TestSuspendedJobsCostNothing": {
		"GET /api/v1/tasks/steps", "POST /api/v1/tasks/steps", "POST /api/v1/tasks/steps/batch",
		"POST /api/v1/tasks/suspend", "POST /api/v1/tasks/send", "POST /api/v1/tasks/find", "POST /api/v1/tasks/waits",
		"POST /api/v1/tasks/signal/forget", "GET /api/v1/tasks/undo", "POST /api/v1/tasks/undo", "waggle job send",
	},
	"runs brokers or load": {"waggle serve", "waggle dev", "waggle bench"},
	"is a message path": {
		"POST /api/v1/pop/waits/:id/end", "POST /api/v1/outcome",
		"GET /api/v1/pop", "POST /api/v1/ack", "POST /api/v1/transaction", "POST /api/v1/lease/:leaseId/extend",
		"POST /streams/v1/queries", "POST /streams/v1/state/get", "POST /streams/v1/cycle", "POST /inbox/:source",
	},
	"reads or rewrites everything by design": {
		"waggle copy", "waggle migrate down", "waggle migrate plan", "waggle objects verify",
		"GET /api/v1/resources/copy", "POST /api/v1/copy",
	},
	"needs stopped brokers": {"waggle migrate new-identity"},
	"runs the statements of `waggle api-key`": {
		"POST /api/v1/api-keys", "POST /api/v1/api-keys/:name/rotate", "DELETE /api/v1/api-keys/:name",
	},
	"sends the requests of TestTasksAndFlows": {"waggle flow show", "waggle flow cancel", "GET /ui/flow"},
	"needs an object store": {
		"waggle objects adopt", "waggle objects accept-store",
	},
	"needs an application's outbox table": {"waggle outbox replay", "POST /api/v1/system/outboxes/:name/replay"},
}

// isAmong reports whether one of the lines is the name, with or without arguments.
func isAmong(name string, lines ...string) bool {
	return slices.ContainsFunc(lines, func(line string) bool {
		return line == name || strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"?")
	})
}

func hasReason(name string) bool {
	for _, names := range unmeasured {
		if slices.ContainsFunc(names, func(parent string) bool { return isAmong(parent, name) }) {
			return true
		}
	}
	return false
}

func TestEveryCommandAndPageIsMeasured(t *testing.T) {
	var measured []string
	for _, op := range slices.Concat(tenantOperations, queueOperations) {
		measured = append(measured, op.do)
	}

	for _, name := range slices.Concat(commandNames(t), pageNames(t)) {
		assert.NotEqual(t, hasReason(name), isAmong(name, measured...), "%s needs either a case or a reason", name)
	}
}

func commandNames(t *testing.T) (names []string) {
	parser, err := kong.New(&cli.CLI{})
	require.NoError(t, err)

	for _, command := range parser.Model.Leaves(true) {
		var words []string
		for node := command; node.Parent != nil; node = node.Parent {
			words = slices.Insert(words, 0, node.Name)
		}
		names = append(names, "waggle "+strings.Join(words, " "))
	}
	require.Contains(t, names, "waggle dlq list")
	return names
}

// pageNames reads the dashboard's table of pages. Its actions use the API's routes, which are covered as such.
func pageNames(t *testing.T) (names []string) {
	source, err := os.ReadFile("../../api/dashboard/dashboard.go")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(source), "var routes = []route{")
	table, _, _ = strings.Cut(table, "\n}")

	for _, match := range regexp.MustCompile(`\{[^"]*"([^"]*)"`).FindAllStringSubmatch(table, -1) {
		names = append(names, "GET /ui/"+match[1])
	}
	require.Contains(t, names, "GET /ui/dead-letters")
	return names
}

// requireAllRoutesUsed compares the broker's OpenAPI document with the requests that it has counted.
func requireAllRoutesUsed(t *testing.T, s *site) {
	get := func(path string) string { return testkit.Call(t, http.MethodGet, s.brokers[0].URL+path, "").Body }
	var document struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal([]byte(get("/api/v1/openapi.json")), &document))
	require.NotEmpty(t, document.Paths)
	metrics := get("/metrics/prometheus")

	var missing []string
	for path, methods := range document.Paths {
		delete(methods, "parameters")
		pattern := strings.NewReplacer("{", ":", "}", "").Replace(path)
		for method := range methods {
			method = strings.ToUpper(method)
			used := strings.Contains(metrics, `method="`+method+`",route="`+pattern+`"`)
			if !used && !hasReason(method+" "+pattern) {
				missing = append(missing, method+" "+pattern)
			}
		}
	}
	require.Empty(t, missing, "each route needs a case or a reason")
}
