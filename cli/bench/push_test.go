package bench

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// noResponse makes a scripted broker close the connection.
const noResponse = ""

// pushToScriptedBrokers pushes through three brokers that answer with the statuses in turn. It returns the broker that
// received each request.
func pushToScriptedBrokers(t *testing.T, statuses []string) []int {
	var mu sync.Mutex
	var receivers []int
	var targets []target

	for broker := range 3 {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			mu.Lock()
			defer mu.Unlock()

			if len(receivers) == len(statuses) {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			status := statuses[len(receivers)]
			receivers = append(receivers, broker)
			if status == noResponse {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusCreated)
			_, _ = fmt.Fprintf(w, `[{"status":%q}]`, status)
		}))
		t.Cleanup(server.Close)

		to, err := newTarget(Broker{HTTP: server.URL}, "", "")
		require.NoError(t, err)
		targets = append(targets, to)
	}

	load := &pushLoad{
		targets: targets, queue: "orders", prefix: "00000000",
		connections: 1, batch: 1, partitions: 1, most: int64(len(statuses)),
	}
	now := time.Now()
	wait := load.run(t.Context(), span{now, now.Add(time.Minute)})
	wait()

	mu.Lock()
	defer mu.Unlock()
	require.Len(t, receivers, len(statuses))
	return receivers
}

func TestAConnectionStaysWithASpoolingBroker(t *testing.T) {
	t.Parallel()
	const each = 40
	buffered := slices.Repeat([]string{"buffered"}, each)
	queued := slices.Repeat([]string{"queued"}, each)

	receivers := pushToScriptedBrokers(t, slices.Concat(buffered, queued))

	sameBroker := slices.Repeat(receivers[:1], each+1)
	require.Equal(t, sameBroker, receivers[:each+1], "up to the first push that is not spooled")
	require.Greater(t, len(slices.Compact(receivers)), 1, "later pushes go to any broker")
}

func TestAConnectionLeavesASpoolingBrokerThatDoesNotRespond(t *testing.T) {
	t.Parallel()

	receivers := pushToScriptedBrokers(t, []string{"buffered", noResponse, "queued"})

	require.Equal(t, receivers[0], receivers[1])
	require.NotEqual(t, receivers[0], receivers[2])
}
