package action_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func TestAttributesOverrideDefaults(t *testing.T) {
	t.Parallel()
	options, err := broker.ResolveOptions([]byte(`{"deadLetterRetentionSeconds":1}`))
	require.NoError(t, err)
	for name, value := range options {
		switch value := value.(type) {
		case bool:
			options[name] = !value
		case json.Number:
			options[name] = 77
		}
	}
	options["paused"] = false
	options["retentionSeconds"] = 9000
	document, err := json.Marshal(options)
	require.NoError(t, err)
	defaults, err := broker.ParseQueueDefaults(string(document))
	require.NoError(t, err)
	r := newQueueRig(t, func(c *broker.Config) { c.QueueDefaults = defaults })

	r.configure("http", nil)
	inherited := textMap{"DelaySeconds": "77", "MessageRetentionPeriod": "77"}
	assert.Subset(t, r.attributes("http"), inherited)
	assert.NoError(t, r.tryCreate("http", inherited))
	assert.NoError(t, r.tryCreate("http", textMap{"DelaySeconds": "0", "MessageRetentionPeriod": "9000"}))
	assert.Error(t, r.tryCreate("http", textMap{"DelaySeconds": "1"}))
	r.set("http", inherited)
	assert.Subset(t, r.stored("http"), map[string]any{"delayedProcessing": 77.0, "retentionSeconds": 9000.0},
		"writing the attributes back changes nothing")

	declared := textMap{
		"DelaySeconds": "0", "MessageRetentionPeriod": "600", "VisibilityTimeout": "5", "SqsManagedSseEnabled": "false",
	}
	r.set("http", declared)
	require.NoError(t, r.tryCreate("declared", declared))
	r.create("plain", "plain.fifo")
	for _, name := range []string{"http", "declared", "plain", "plain.fifo"} {
		for _, option := range []string{"maxWaitTimeSeconds", "delayedProcessing", "windowBuffer"} {
			require.Empty(t, r.stored(name)[option], "%s of %s", option, name)
		}
	}
	for _, name := range []string{"http", "declared"} {
		require.Subset(t, r.attributes(name), declared)
		r.push(name, "0", 1)
		r.lease(name, 1)
	}
}
