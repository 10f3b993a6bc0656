package proxytest_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestVarnishDoesNotRepeatPops(t *testing.T) {
	t.Parallel()
	varnish := proxy{program: "varnishd", arguments: "-F -j none -T none -n @DIR@ -a @LISTEN@ -b @BROKER@"}
	c := testkit.NewClient(t, varnish.start(t, startBroker(t).URL))
	request := client.PopRequest{Queue: "q", Batch: 1}

	for i := range 5 {
		payload := strconv.Itoa(i)
		_, err := c.Push(t.Context(), []client.Item{{Queue: "q", Payload: []byte(payload)}})
		require.NoError(t, err)

		got, err := c.Pop(t.Context(), request)
		require.NoError(t, err)
		require.NotNil(t, got, "an empty response was cached")
		require.Equal(t, payload, string(got.Messages[0].Data))
		_, err = c.Ack(t.Context(), "", got.Messages[0].Ack())
		require.NoError(t, err)

		got, err = c.Pop(t.Context(), request)
		require.NoError(t, err)
		require.Nil(t, got, "a message was cached")
	}
}

func TestNoResponseMayBeStored(t *testing.T) {
	t.Parallel()
	admin, sqs := testkit.FreeAddress(t), testkit.FreeAddress(t)
	broker := startBroker(t, "--admin-listen="+admin, "--sqs-listen="+sqs)
	urls := []string{
		broker.URL + "/ui/", broker.URL + "/missing", "http://" + admin + "/debug/pprof/heap",
		"http://" + sqs + "/?Action=ListQueues", "http://" + sqs + "/missing",
	}

	var document struct{ Paths map[string]json.RawMessage }
	described := testkit.Call(t, http.MethodGet, broker.URL+"/api/v1/openapi.json", "")
	require.NoError(t, json.NewDecoder(strings.NewReader(described.Body)).Decode(&document))
	require.NotEmpty(t, document.Paths)
	for path := range document.Paths {
		urls = append(urls, broker.URL+regexp.MustCompile(`\{\w+}`).ReplaceAllString(path, "name"))
	}

	for _, url := range urls {
		assertNotStored(t, http.MethodGet, url)
		assertNotStored(t, http.MethodHead, url)
	}
}

func TestNoResponseOfAStartingBrokerMayBeStored(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	testkit.RunSQL(t, testkit.ConnectTo(t, database.URL), "begin; lock table waggle.schema_step")
	broker := testkit.NewMember(t, "starting", database.URL)
	broker.Launch(t)
	testkit.Eventually(t, "the broker listens", func() bool {
		_, err := testkit.TryCall(t.Context(), http.MethodGet, broker.URL+"/health/live", "")
		return err == nil
	})

	for _, path := range []string{"/health", "/health/live", "/health/ready"} {
		assertNotStored(t, http.MethodGet, broker.URL+path)
	}
}

func assertNotStored(t *testing.T, method, url string) {
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	require.NoError(t, err)
	response, err := testkit.HTTPClient.Do(request)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	assert.Contains(t, strings.Join(response.Header.Values("Cache-Control"), ","), "no-store", "%s %s", method, url)
}
