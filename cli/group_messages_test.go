package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupMessagesPrintsUserTextAsText(t *testing.T) {
	t.Parallel()
	f, asked := noting(t, `{"delivery":"key","counts":{"retryWait":1,"behindKey":1},"nextAfter":"3.1","messages":[
		{"partition":"p","offset":0,"transactionId":"t0","key":"a\u001b[2J","state":"retry_wait","attempt":2,
			"retryAt":"2031-04-05T06:00:00Z","lastError":"no\taccount\n    at charge"},
		{"partition":"p","offset":1,"transactionId":"t1","key":"a","state":"behind_key","behindOffset":0}]}`)

	got := run(t, "", "group", "messages", "a/b", "--queue", "q", "--state=retry-wait", "--limit=2", "--url", f.URL)
	requireCode(t, ExitDone, got)
	require.Equal(t, []string{"GET /api/v1/consumer-groups/a%2Fb/queues/q/messages?limit=2&state=retry_wait "}, *asked)
	require.Equal(t, `0 leased, 1 waiting for a retry, 1 behind their key, 0 ready

PARTITION  OFFSET  TRANSACTION  KEY         STATE       ATTEMPT  UNTIL                 ERROR
p          0       t0           a\u001b[2J  retry_wait  2        2031-04-05T06:00:00Z  no\taccount
p          1       t1           a           behind_key  0        offset 0              -

More follow: add --after 3.1
`, got.stdout)

	for _, flag := range []string{"--state=stuck", "--limit=0", "--limit=1001"} {
		requireCode(t, ExitUsage, run(t, "", "group", "messages", "g", "--queue", "q", flag, "--url", f.URL))
	}
}

func TestGroupRetryAndDeadLetter(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"retry", "dead-letter"} {
		f, asked := noting(t, `{"success":true}`)
		command := []string{"group", action, "g", "--queue", "q", "--partition", "p", "--url", f.URL}
		requireCode(t, ExitUsage, run(t, "", command...))

		got := run(t, "", append(command, "--offset", "0")...)
		requireCode(t, ExitDone, got)
		require.Contains(t, got.stdout, "offset 0 of partition p for group g")
		require.Equal(t, []string{
			"POST /api/v1/consumer-groups/g/queues/q/messages/" + action + ` {"partition":"p","offset":0}` + "\n",
		}, *asked)
	}
}

// An earlier broker takes these paths for those of other routes.
func TestOpenMessageCommandsNameAnOldBroker(t *testing.T) {
	t.Parallel()
	old := answering(t, http.StatusOK, `{}`)
	got := run(t, "", "group", "messages", "g", "--queue", "q", "--url", old.URL)
	requireCode(t, ExitFailed, got)
	require.Contains(t, got.stderr, "not supported by the broker")

	old = answering(t, http.StatusMethodNotAllowed, `{"error":"Method Not Allowed"}`)
	got = run(t, "", "group", "retry", "g", "--queue", "q", "--partition", "p", "--offset", "1", "--url", old.URL)
	requireCode(t, ExitFailed, got)
	require.Contains(t, got.stderr, "not supported by the broker")
}
