package node_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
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

func TestDiscoveryCanBeSwitchedOff(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	for _, setting := range []string{"--no-discovery", "WAGGLE_NO_DISCOVERY=true", "--trusted-proxy"} {
		m := testkit.NewMember(t, "off", database, setting, "WAGGLE_DRAIN_DELAY=1h")
		m.Restart(t)

		got := getWithHeaders(t, m.URL+discoverywire.BrokersPath)
		require.Equal(t, http.StatusNotFound, got.Status, setting)
		require.Empty(t, got.Header.Get(discoverywire.BrokersHeader), setting)
		require.Empty(t, probeBroker(t, m, discoverywire.ChallengeHeader, "c").Get(discoverywire.ProofHeader), setting)

		m.Signal(syscall.SIGTERM)
		awaitUnready(t, m, discoverywire.UnreadyDraining)
		m.Kill()
	}
}

func awaitUnready(t *testing.T, m *testkit.Member, reason string) {
	t.Helper()
	testkit.Eventually(t, "the probe says "+cmp.Or(reason, "nothing"), func() bool {
		return probeBroker(t, m).Get(discoverywire.UnreadyHeader) == reason
	})
}

func TestDiscoveryServesEveryCredentialOnAnAllowedHost(t *testing.T) {
	t.Parallel()
	const secret = "a secret of at least thirty-two bytes"
	database := pgtest.New(t, pgtest.Finalized()).URL
	granted := testkit.APIKey(t, database, "create", "granted", "--grant", "kv:n")
	m := testkit.StartCluster(t, database, 1, "--api-keys", "WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+secret,
		"WAGGLE_JWT_TENANT_CLAIM=tenant", "WAGGLE_ALLOWED_HOSTS=waggle.test")[0]

	tenant := uuid.NewString()
	for _, token := range []string{
		granted, testkit.SignToken(t, secret, "write-only", tenant), testkit.SignToken(t, secret, "read-only", tenant),
	} {
		list, _ := listBrokers(t, m, "Authorization", "Bearer "+token)
		require.True(t, entryOf(list, m).Ready)
	}

	anonymous := getWithHeaders(t, m.URL+discoverywire.BrokersPath)
	require.Equal(t, http.StatusUnauthorized, anonymous.Status)
	require.NotEmpty(t, anonymous.Header.Get(discoverywire.BrokersHeader))
	powerless := "Bearer " + testkit.SignToken(t, secret, "guest", tenant)
	require.Equal(t, http.StatusForbidden,
		getWithHeaders(t, m.URL+discoverywire.BrokersPath, "Authorization", powerless).Status)

	for host, proves := range map[string]bool{"waggle.test": true, "other.test": false} {
		header := probeBroker(t, m, discoverywire.ChallengeHeader, "c", "Host", host)
		require.Equal(t, proves, header.Get(discoverywire.ProofHeader) != "", host)
		require.Equal(t, proves, header.Get(discoverywire.BrokerHeader) != "", host)
	}
}

func TestDiscoveryShowsADrainInALongPollsResponse(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t).URL, 1)[0]
	_, before := listBrokers(t, m)

	var keeper headerKeeper
	ended := make(chan error)
	go func() {
		_, err := testkit.TryCallBy(t.Context(), &http.Client{Transport: &keeper}, http.MethodGet,
			m.URL+"/api/v1/pop/queue/q?wait=true&timeout=600000", "")
		ended <- err
	}()
	m.AwaitParked(t, 1)
	m.Signal(syscall.SIGTERM)

	require.NoError(t, <-ended)
	require.NotContains(t, []string{"", before}, keeper.header.Get(discoverywire.BrokersHeader))
}

func TestDiscoveryMovesAConnectionAfterAJoin(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	database := pgtest.New(t).URL
	m := testkit.StartCluster(t, database, 1, "--no-discovery")[0]

	// The earliest of several connections is closed after about five seconds.
	var clients []*http.Client
	closes := func(c *http.Client) bool {
		got, err := testkit.TryCallBy(t.Context(), c, http.MethodGet, m.URL+"/status", "")
		require.NoError(t, err)
		return got.Closes
	}
	for range 20 {
		c := &http.Client{Transport: &http.Transport{}}
		defer c.CloseIdleConnections()
		require.False(t, closes(c))
		clients = append(clients, c)
	}

	testkit.NewMember(t, "joiner", database).Restart(t)
	testkit.EventuallyEvery(t, 200*time.Millisecond, "a connection is closed", func() bool {
		return slices.ContainsFunc(clients, closes)
	})
}

// requireOnlyNamedBrokerPushes sends a push for another broker, and one for this broker if its ID is known.
func requireOnlyNamedBrokerPushes(t *testing.T, m *testkit.Member, self string) {
	t.Helper()
	const push = `{"items":[{"queue":"q","payload":1}]}`
	refused := testkit.Call(t, http.MethodPost, m.URL+"/api/v1/push", push,
		discoverywire.ReceiverHeader, uuid.NewString())
	require.Equal(t, http.StatusMisdirectedRequest, refused.Status)
	require.Contains(t, refused.Body, `"code":"owner_moved"`)
	require.NotContains(t, refused.Body+m.Log.String(), "WG0107")

	if self != "" {
		accepted := testkit.Call(t, http.MethodPost, m.URL+"/api/v1/push", push, discoverywire.ReceiverHeader, self)
		require.Equal(t, http.StatusCreated, accepted.Status, accepted.Body)
	}
}

func TestDiscoveryTakesANamedRequestForAClients(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	list, _ := listBrokers(t, m)
	named := []string{discoverywire.ReceiverHeader, list.Self}
	requireOnlyNamedBrokerPushes(t, m, list.Self)
	require.Equal(t, list.Self, probeBroker(t, m, named...).Get(discoverywire.ReceiverHeader))

	misspelled := getWithHeaders(t, m.URL+"/api/v1/ephemeral/pop?queue=q&bacth=1", named...)
	require.Contains(t, misspelled.Body+fmt.Sprint(misspelled.Header), "bacth", "its shape is checked")

	testkit.Call(t, http.MethodPost, m.URL+"/api/v1/ephemeral/configure", `{"queue":"e","options":{}}`, named...)
	testkit.Call(t, http.MethodDelete, m.URL+"/api/v1/ephemeral/queue/e", "", named...)
	var trail string
	testkit.Eventually(t, "the deletion is in the audit trail", func() bool {
		trail = getWithHeaders(t, m.URL+"/api/v1/audit").Body
		return strings.Contains(trail, "ephemeral.delete")
	})
	require.NotContains(t, trail, "forwarded")
}

func TestDiscoveryDuringAnOutage(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(server), pgtest.Finalized()).URL
	idle := testkit.StartCluster(t, database, 1)[0]
	spooling := testkit.NewMember(t, "spooling", database, "WAGGLE_SPOOL_DIR="+t.TempDir())
	spooling.Restart(t)
	spooling.Kill()

	server.Stop()
	awaitUnready(t, idle, discoverywire.UnreadyDatabase)
	list, _ := listBrokers(t, idle)
	require.True(t, entryOf(list, idle).Ready)

	spooling.Launch(t)
	spooling.Log.Await(t, "accepting pushes into the spool")
	starting := probeBroker(t, spooling, discoverywire.ChallengeHeader, list.Challenge)
	require.Equal(t, discoverywire.UnreadyStarting, starting.Get(discoverywire.UnreadyHeader))
	require.Empty(t, starting.Get(discoverywire.ProofHeader))
	requireOnlyNamedBrokerPushes(t, spooling, "")

	server.Start()
	awaitUnready(t, idle, "")
	awaitUnready(t, spooling, "")
}
