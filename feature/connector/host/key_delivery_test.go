package host_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// keyReceiver refuses the payload "poison" until it is cured, and asks for an hour's delay.
type keyReceiver struct {
	mu       sync.Mutex // guards what follows
	cured    bool
	attempts []int
	accepted []string
}

func (k *keyReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	k.mu.Lock()
	defer k.mu.Unlock()

	if string(body) != `"poison"` || k.cured {
		k.accepted = append(k.accepted, string(body))
		return
	}
	attempt, _ := strconv.Atoi(r.Header.Get("X-Attempt"))
	k.attempts = append(k.attempts, attempt)
	w.Header().Set("Retry-After", "3600")
	w.WriteHeader(http.StatusServiceUnavailable)
}

func (k *keyReceiver) awaitAccepted(t *testing.T, n int) (accepted []string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%d messages are accepted", n), func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		accepted = slices.Clone(k.accepted)
		return len(accepted) >= n
	})
	return accepted
}

func TestAFailingKeyDelaysNoOtherAndKeepsItsAttempts(t *testing.T) {
	t.Parallel()
	receiver := &keyReceiver{}
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)
	database := pgtest.New(t, pgtest.Finalized()).URL
	file := testkit.ConnectorsFile(t,
		"destinations: {d: {type: http, queue: q, delivery: key, maxAttempts: 3, baseUrl: %q}}", server.URL)
	member := testkit.StartCluster(t, database, 1, file, "WAGGLE_DEFAULT_QUEUE_OPTIONS=retryLimit=1")[0]
	c, conn := testkit.NewClient(t, member.URL), testkit.ConnectTo(t, database)

	_, err := c.Push(t.Context(), []client.Item{
		{Queue: "q", Partition: "p", Key: "bad", Payload: []byte(`"poison"`)},
		{Queue: "q", Partition: "p", Key: "bad", Payload: []byte(`"behind"`)},
		{Queue: "q", Partition: "p", Key: "good", Payload: []byte(`1`)},
		{Queue: "q", Partition: "p", Key: "good", Payload: []byte(`2`)},
	})
	require.NoError(t, err)
	require.Equal(t, []string{`1`, `2`}, receiver.awaitAccepted(t, 2))

	for attempt := 1; attempt < 3; attempt++ {
		testkit.AwaitSQL(t, conn, fmt.Sprintf(`count(*) filter (where leased) = 0 and
			bool_or(attempts = %d and due_at > now() + interval '50 minutes') from waggle.open_message`, attempt))
		testkit.AwaitSQL(t, conn, "bool_or(position('503' in last_error) > 0) from waggle.open_message")
		status, err := c.Admin().Connectors(t.Context())
		require.NoError(t, err)
		require.Contains(t, status.Connectors[0].LastError, "503")

		member.Kill()
		testkit.RunSQL(t, conn, "update waggle.open_message set due_at = null")
		member.Restart(t)
	}
	require.Equal(t, []string{`1`, `2`, `"behind"`}, receiver.awaitAccepted(t, 3))

	receiver.mu.Lock()
	attempts := receiver.attempts
	receiver.cured = true
	receiver.mu.Unlock()
	require.Equal(t, []int{1, 2, 3}, attempts)

	letters, err := c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
	require.NoError(t, err)
	require.Len(t, letters, 1)
	require.Contains(t, letters[0].Error, "503")

	testkit.AwaitSQL(t, conn, "count(*) = 2 from waggle.consumer_group")
	_, err = c.ReplayDeadLetter(t.Context(), client.Replay{ID: letters[0].ID})
	require.NoError(t, err)
	require.Equal(t, `1 2 "behind" "poison"`, strings.Join(receiver.awaitAccepted(t, 4), " "))
}
