package conformance

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

var strictQueen = flag.Bool("strict-queen", false, "the brokers run with --strict-queen")

func TestOnlyQueenIgnoresAPartOfARequest(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("ignored")
	push(t, s, q, "p", "1")
	popped := pop(t, s, q, "")
	extend := "/api/v1/lease/" + popped.text(t, "leaseId") + "/extend"
	ack := ackOf(popped, t, 0, "completed")
	ack["state"] = "failed"
	other := unique("ignored")
	delayed := object{"items": list{object{"queue": other, "payload": 1, "delay": 60_000}}}

	for _, c := range []struct {
		name string
		got  *answer
	}{
		{"body", s.post(t, extend, "{")},
		{"body", s.post(t, extend, "nonsense")},
		{"seconds", s.post(t, extend, `{"seconds":"many"}`)},
		{"unknown", s.get(t, popPath(unique("ignored"), "unknown=x"))},
		{"unknown", s.get(t, "/api/v1/resources/queues?unknown=1")},
		{"unknown", s.post(t, "/api/v1/configure", object{"queue": q, "unknown": 1})},
		{"limit", s.get(t, "/api/v1/messages?limit=nonsense&queue="+q)},
		{"partition", s.get(t, "/api/v1/dlq?partition=p&from=x&to=y&queue="+q)},
		{"status", s.post(t, "/api/v1/ack", ack)},
		{"delayMs", s.post(t, "/api/v1/push", delayed)},
	} {
		if *strictQueen {
			require.Less(t, c.got.status, 300, c.got.asked)
			continue
		}
		require.Contains(t, c.got.is(t, 400, "{error:string}").text(t, "error"), c.name, c.got.asked)
	}

	if *strictQueen {
		require.Len(t, pop(t, s, other, "").items(t, "messages"), 1)
		return
	}
	popsNothing(t, s, other, "")
	require.Equal(t, 1, s.post(t, extend, nil).number(t, "renewed"), "the message is not completed")
}
