package health_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"waggle/internal/domain/health"
)

func TestEachConditionHasItsThresholdAndSummary(t *testing.T) {
	t.Parallel()
	group := health.Group{Tenant: "00000000-0000-0000-0000-000000000001", Queue: "q", Name: "g"}
	foreign := health.Group{Tenant: "t", Queue: "q", Name: "g"}
	lag := func(messages int64, seconds float64) *health.Finding {
		return health.Lag{Group: group, Messages: messages, Seconds: seconds}.Check(health.MaxWait)
	}

	for name, finding := range map[string]*health.Finding{
		"a short lag":            lag(5, 59),
		"no unfinished messages": lag(0, 600),
		"no dead letters":        health.DeadLetters(&group, 0),
		"no dead timers":         health.DeadTimers{}.Check(),
		"a busy outbox":          health.Connector{OldestSeconds: 60}.Check("b"),
		"a late heartbeat":       health.Broker{SeenAgo: health.LostAfter}.Check(),
		"a broker that responds": health.Broker{SeenAgo: time.Hour, Responds: true}.Check(),
	} {
		assert.Nil(t, finding, name)
	}

	for summary, finding := range map[string]*health.Finding{
		"group g of queue q has 1 message to consume; the oldest has waited 1m": lag(1, 60),
		"group g of queue q of tenant t has 2 dead letters to replay or delete": health.DeadLetters(&foreign, 2),

		"1 dead letter to replay or delete":    health.DeadLetters(nil, 1),
		"at least 9 timers could not be fired": health.DeadTimers{Count: 9, MaxCount: 9}.Check(),
		"1 timer of queue q of tenant t could": health.DeadTimers{Tenant: "t", Queue: "q", Count: 1}.Check(),

		"source s fails on b: no": health.Connector{Kind: "source", Name: "s", LastError: "no"}.Check("b"),
		"has 1 failed rows":       health.Connector{FailedRows: 1}.Check("b"),
		"row has waited 61 s":     health.Connector{OldestSeconds: 61}.Check("b"),
		"clean shutdown 31s ago":  health.Broker{SeenAgo: 31 * time.Second}.Check(),
		"b (host:1) disappeared":  health.Broker{Name: "b", Address: "host:1", Dead: true}.Check(),
	} {
		if assert.NotNil(t, finding, summary) {
			assert.Contains(t, finding.Summary, summary)
			assert.NotEmpty(t, finding.Remedy)
		}
	}
}

func TestRemediesReachTheTenantAndTheOutbox(t *testing.T) {
	t.Parallel()
	for tenant, named := range map[string]bool{"00000000-0000-0000-0000-000000000001": false, "t": true} {
		group := health.Group{Tenant: tenant, Queue: "q", Name: "g"}
		for _, finding := range []*health.Finding{
			health.Lag{Group: group, Messages: 1, Seconds: 60}.Check(health.MaxWait),
			health.DeadLetters(&group, 1),
			health.DeadTimers{Tenant: tenant, Queue: "q", Count: 1}.Check(),
		} {
			assert.Equal(t, named, strings.Contains(finding.Remedy, "--tenant "+tenant), finding.Remedy)
		}
	}

	// Without a name, these commands use the built-in outbox. Failed rows wait for a retry.
	remedy := health.Connector{Kind: "outbox", Name: "shop", FailedRows: 1}.Check("b").Remedy
	assert.Contains(t, remedy, "`waggle outbox failed NAME`")
	assert.Contains(t, remedy, "`waggle outbox retry NAME`")
}

func TestASpoolCanHaveSeveralProblems(t *testing.T) {
	t.Parallel()
	names := func(spool health.Spool) (names []string) {
		for _, finding := range spool.Check("b") {
			names = append(names, finding.Name)
		}
		return names
	}

	assert.Empty(t, names(health.Spool{LimitBytes: 100}))
	assert.Equal(t, []string{"spool-pending"}, names(health.Spool{Maintenance: true}))
	assert.Equal(t, []string{"spool-pending", "spool-kept", "spool-full"},
		names(health.Spool{PendingMessages: 1, KeptFiles: 1, WriteFailed: true}))
}
