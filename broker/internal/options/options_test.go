package options

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMergeOptions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stored           string
		created, replace bool
		sent             map[string]any
		want             string
		ignored          []string
		invalid          []string
	}{
		"the first configure sets the lease time": {
			stored: `{}`, created: true, want: `{"leaseTime":300}`,
		},
		"a queue that a push made keeps its own": {
			stored: `{}`, sent: map[string]any{"retryLimit": 5}, want: `{"retryLimit":5}`,
		},
		"absent keeps, null resets, a value sets": {
			stored: `{"ttl":9,"priority":4,"retryLimit":1}`,
			sent:   map[string]any{"priority": nil, "retryLimit": json.Number("7")},
			want:   `{"ttl":9,"retryLimit":7}`,
		},
		"null sets the lease time of a configure": {
			stored: `{"leaseTime":5}`, sent: map[string]any{"leaseTime": nil}, want: `{"leaseTime":300}`,
		},
		"replace resets what this build knows and keeps the rest": {
			stored: `{"ttl":9,"someday":true}`, replace: true, sent: map[string]any{"priority": 1},
			want: `{"leaseTime":300,"priority":1,"someday":true}`,
		},
		"unknown options are listed": {
			stored: `{}`, sent: map[string]any{"b": 1, "a": 2}, want: `{}`, ignored: []string{"a", "b"},
		},
		"minPopWaitTime is clamped": {
			stored: `{}`, sent: map[string]any{"minPopWaitTime": 90000.0}, want: `{"minPopWaitTime":60000}`,
		},
		"bad ones are refused together": {
			stored: `{}`, sent: map[string]any{
				"retentionSinkHold": "no spaces", "retentionSinkHoldMaxSeconds": 59, "leaseTime": "60",
				"deadLetterQueue": 1, "ttl": 1.5, "dedupWindowSeconds": -1, "maxSize": 1 << 40,
			},
			invalid: []string{
				"deadLetterQueue", "dedupWindowSeconds", "leaseTime", "maxSize", "retentionSinkHold",
				"retentionSinkHoldMaxSeconds", "ttl",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			document, ignored, err := Merge([]byte(c.stored), c.created, c.replace, c.sent)
			if c.invalid != nil {
				var refused *InvalidError
				require.ErrorAs(t, err, &refused)
				require.Equal(t, c.invalid, refused.Invalid)
				return
			}
			require.NoError(t, err)
			require.JSONEq(t, c.want, string(document))
			require.Equal(t, c.ignored, ignored)
			_, err = Parse(document)
			require.NoError(t, err)
		})
	}
}

func TestEveryOptionIsEchoedAndHasARule(t *testing.T) {
	t.Parallel()
	require.NotContains(t, Default.Echo(), "deadLetterRetentionSeconds",
		"options that the contract does not have are echoed where they are set")
	set := Default
	set.DeadLetterRetentionSeconds = 1
	echo := set.Echo()
	for key := range echo {
		require.Contains(t, optionRules, key)
	}
	require.Len(t, echo, len(optionRules))
	require.Equal(t, json.Number("3600"), echo["dedupWindowSeconds"])
	require.Equal(t, true, echo["deadLetterQueue"])
}

func TestRetryDelay(t *testing.T) {
	t.Parallel()
	o := Options{RetryBackoffMs: 1000, RetryBackoffMaxMs: 9000}
	require.Equal(t, time.Second, o.Backoff(1, 0))
	require.Equal(t, 4500*time.Millisecond, o.Backoff(3, 0.5))
	require.Equal(t, 9*time.Second, o.Backoff(4, 0.9))
	require.Equal(t, 9*time.Second, o.Backoff(1<<30, 0))
	o.RetryBackoffMs = 0
	require.Zero(t, o.Backoff(1<<30, 0.5))
}

func TestOptionsRememberThatTheyWereEncrypted(t *testing.T) {
	t.Parallel()
	stored := []byte("{}")
	merge := func(replace bool, sent map[string]any) Options {
		document, ignored, err := Merge(stored, false, replace, sent)
		require.NoError(t, err)
		stored = document
		o, err := Parse(stored)
		require.NoError(t, err)
		require.NotContains(t, o.Echo(), everEncrypted)
		_, sentIt := sent[everEncrypted]
		require.Equal(t, sentIt, len(ignored) == 1, "it is no option")
		return o
	}
	require.False(t, merge(false, map[string]any{"encryptionEnabled": false, everEncrypted: true}).EverEncrypted)
	require.True(t, merge(false, map[string]any{"encryptionEnabled": true}).EverEncrypted)
	require.True(t, merge(false, map[string]any{"encryptionEnabled": false}).EverEncrypted)
	require.True(t, merge(true, map[string]any{everEncrypted: false}).EverEncrypted)
}
