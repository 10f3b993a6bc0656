package options

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/ineffective"
)

func change(t *testing.T, stored, request string) (result Options, sent map[string]any, err error) {
	require.NoError(t, json.Unmarshal([]byte("{"+request+"}"), &sent))
	document, _, err := Merge([]byte("{"+stored+"}"), false, false, sent)
	if err == nil {
		result, err = Parse(document)
	}
	return result, sent, err
}

func TestRejectNeedsRetention(t *testing.T) {
	t.Parallel()
	const full = `"maxBytes":100,"fullAt":150,"retentionEnabled":true,"retentionSeconds":9`
	for _, request := range []string{
		`"retentionEnabled":false`, `"retentionSeconds":0,"maxWaitTimeSeconds":5,"compaction":true`,
		`"maxBytes":-1`, `"maxBytes":"much"`, `"whenFull":"drop"`, `"whenFull":["reject"]`,
	} {
		_, _, err := change(t, full, request)
		require.ErrorAs(t, err, new(*InvalidError), request)
	}

	for request, staysFull := range map[string]bool{
		`"leaseTime":5`: true, `"fullAt":null`: true, `"maxBytes":120`: true, `"maxBytes":"1KiB"`: false,
		`"maxBytes":0,"retentionEnabled":false`: false, `"whenFull":"dropOldest","retentionEnabled":false`: false,
	} {
		got, _, err := change(t, full, request)
		require.NoError(t, err)
		require.Equal(t, staysFull, got.Size().Full(), request)
	}
}

func TestOptionsWithoutEffectAreNamed(t *testing.T) {
	t.Parallel()
	require.Empty(t, ineffective.QueueOptions(Default.Echo(), Default.Echo()), "defaults that are sent back")

	const expires = `,"retentionEnabled":true,"retentionSeconds":5`
	for _, request := range []string{
		`"retentionSeconds":1`, `"completedRetentionSeconds":1`, `"retentionEnabled":true`, `"ttl":3600`,
		`"completedRetentionSeconds":5` + expires, `"maxWaitTimeSeconds":6` + expires, `"maxSize":1`, `"priority":-1`,
		`"retryDelay":5`, `"retentionSinkHold":"s"`, `"retentionSinkHoldMaxSeconds":60`, `"whenFull":"dropOldest"`,
		`"compactionDelaySeconds":1`, `"tombstoneSeconds":1`, `"retryBackoffMaxMs":1`, `"retryBackoffMs":400000`,
		`"deadLetterQueue":false`, `"dlqAfterMaxRetries":false`,
	} {
		got, sent, err := change(t, "", request)
		require.NoError(t, err)
		warnings := ineffective.QueueOptions(got.Echo(), sent)
		require.Len(t, warnings, 1, request)
		require.Regexp(t, "^"+strings.Split(request, `"`)[1]+`\b.* no effect.*: \w`, warnings[0])
	}
}
