package connector

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesBeyondALimitAreRejected(t *testing.T) {
	t.Parallel()
	source := func(settings string) string { return "sources: {s: {type: http, " + settings + "}}" }
	aliases := "outboxes: {a: {routes: [&r {topicPattern: t, queues: [" + strings.Repeat("q, ", 400) + "q]}" +
		strings.Repeat(", *r", 400) + "]}}"

	for want, file := range map[string]string{
		"more than 100000 values": aliases,
		"is not waggle":           "outboxes: {waggle: {}}",
		"up to 64 letters":        "outboxes: {" + strings.Repeat("n", 65) + ": {}}",
		"one YAML document":       "outboxes: {}\n---\nsources: {}",
		"is given twice":          source("queue: a, queue: b"),
		"up to 200 characters":    source("queue: " + strings.Repeat("q", 201)),
		"at most 3650":            source("queue: q, dedupWindowDays: 3651"),
		"from 1 to 1000000":       source("queue: q, dedupWindowDays: 0"),
		"X holds credentials":     source("queue: q, storeHeaders: [X], auth: {type: hmac, secret: s, headerName: x}"),
	} {
		_, errs := parse([]byte(file), noVariables)
		require.ErrorContains(t, errors.Join(errs...), want)
	}
}
