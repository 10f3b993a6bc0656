package node_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// headedResponse is a testkit.Response with its headers.
type headedResponse struct {
	testkit.Response
	Header http.Header
}

// headerKeeper notes the headers of the last response.
type headerKeeper struct{ header http.Header }

func (k *headerKeeper) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Host = cmp.Or(r.Header.Get("Host"), r.Host)
	response, err := testkit.HTTPClient.Transport.RoundTrip(r)
	if err == nil {
		k.header = response.Header
	}
	return response, err
}

func getWithHeaders(t *testing.T, url string, header ...string) headedResponse {
	t.Helper()
	var keeper headerKeeper
	got, err := testkit.TryCallBy(t.Context(), &http.Client{Transport: &keeper}, http.MethodGet, url, "", header...)
	require.NoError(t, err)
	return headedResponse{got, keeper.header}
}

// listBrokers returns a broker's list and its version.
func listBrokers(t *testing.T, m *testkit.Member, header ...string) (list discoverywire.List, version string) {
	t.Helper()
	got := getWithHeaders(t, m.URL+discoverywire.BrokersPath, header...)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
	require.Equal(t, "no-store", got.Header.Get("Cache-Control"))
	require.NoError(t, json.Unmarshal([]byte(got.Body), &list))
	return list, got.Header.Get(discoverywire.BrokersHeader)
}

// entryOf returns the zero value if the broker is not listed.
func entryOf(list discoverywire.List, m *testkit.Member) discoverywire.Broker {
	for _, entry := range list.Brokers {
		if entry.URL == m.URL {
			return entry
		}
	}
	return discoverywire.Broker{}
}

func probeBroker(t *testing.T, m *testkit.Member, header ...string) http.Header {
	t.Helper()
	got := getWithHeaders(t, m.URL+discoverywire.ProbePath, header...)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
	require.Equal(t, "no-store", got.Header.Get("Cache-Control"))
	return got.Header
}

func TestDiscoveryFollowsAJoinAndADrain(t *testing.T) {
	t.Parallel()
	for _, mesh := range []string{"WAGGLE_MESH=on", "WAGGLE_MESH=off"} {
		t.Run(mesh, func(t *testing.T) {
			t.Parallel()
			database := pgtest.New(t).URL
			first := testkit.StartCluster(t, database, 1, mesh, "WAGGLE_DRAIN_DELAY=1h")[0]
			_, alone := listBrokers(t, first)
			second := testkit.NewMember(t, "second", database, mesh)
			second.Restart(t)

			first.Signal(syscall.SIGTERM)
			var list discoverywire.List
			var version string
			testkit.Eventually(t, "the draining broker lists its successor", func() bool {
				list, version = listBrokers(t, first)
				return entryOf(list, second).Ready && !entryOf(list, first).Ready
			})
			require.NotEqual(t, alone, version)
			require.Equal(t, list.Self, entryOf(list, first).ID)
			require.Equal(t, discoverywire.UnreadyDraining, probeBroker(t, first).Get(discoverywire.UnreadyHeader))

			proved := probeBroker(t, second, discoverywire.ChallengeHeader, list.Challenge)
			require.Equal(t, entryOf(list, second).Proof, proved.Get(discoverywire.ProofHeader))
			require.Equal(t, entryOf(list, second).ID, proved.Get(discoverywire.BrokerHeader))
			require.NotEmpty(t, proved.Get(discoverywire.BrokersHeader))
			require.Empty(t, proved.Get(discoverywire.UnreadyHeader))

			second.Signal(syscall.SIGTERM)
			testkit.Eventually(t, "a broker that has left is not listed", func() bool {
				list, _ = listBrokers(t, first)
				return len(list.Brokers) == 1
			})
			first.Kill()
		})
	}
}
