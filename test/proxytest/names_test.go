package proxytest_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// awkwardNames are valid names that a proxy may decode, merge, resolve or cut.
var awkwardNames = []string{
	"jobs", "/jobs", "jobs/", "a/b", "a//b", "a/../jobs", "../jobs", "./jobs", ".", "..", "...", "/", "jobs.",
	"a%2Fb", "%2E%2E", "%6Aobs", "100%", "jobs?x=1", "jobs#x", "jobs;x", "a b", " jobs", "a+b", "a&b=c", `a\b`,
	`"'<>`, "{a}|[b]^`", "$1$uri", "{http.request.host}", "*:@,~!()", "Jobs", "größe", "e\u0301", "队列🐝",
	"a/partition/b", "/waggle/jobs", "waggle", strings.Repeat("é", 128),
}

// encodings returns the ways in which the Go, TypeScript and Python clients put a name into a path.
func encodings(name string) []string {
	strict := strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	if name == "." || name == ".." {
		strict = strings.Repeat("%2E", len(name))
	}
	lenient := strings.NewReplacer("%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*").Replace(strict)
	return []string{url.PathEscape(name), lenient, strict}
}

// meaning returns the decoded segments of a request's path, followed by its query.
func meaning(target string) []string {
	path, query, _ := strings.Cut(target, "?")
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if decoded, err := url.PathUnescape(segment); err == nil {
			segments[i] = decoded
		}
	}
	return append(segments, query)
}

// This covers every kind of name, because each is a segment of the path or a value in the query.
func TestProxiesPassOnEveryName(t *testing.T) {
	t.Parallel()
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.RequestURI)
	}))
	t.Cleanup(echo.Close)

	for name, p := range documentedProxies(t) {
		t.Run(name, func(t *testing.T) {
			base := p.start(t, echo.URL)
			var changed []string
			for _, name := range awkwardNames {
				for _, encoded := range encodings(name) {
					for _, target := range []string{
						"/api/v1/schedules/" + encoded,
						"/api/v1/kv/" + encoded + "/" + encoded,
						"/api/v1/consumer-groups/" + encoded + "/queues/q?key=" + url.QueryEscape(name),
					} {
						got := testkit.Call(t, http.MethodDelete, base+target, "")
						if !assert.ObjectsAreEqual(meaning(target), meaning(got.Body)) {
							changed = append(changed, target+" became "+got.Body[:min(len(got.Body), 70)])
						}
					}
				}
			}
			require.Zero(t, len(changed), strings.Join(changed, "\n"))
		})
	}
}

func TestClientsWorkThroughProxies(t *testing.T) {
	t.Parallel()
	broker := startBroker(t)
	for name, p := range documentedProxies(t) {
		t.Run(name, func(t *testing.T) {
			base := p.start(t, broker.URL)
			c := testkit.NewClient(t, base)
			var items []client.Item
			for _, name := range awkwardNames {
				items = append(items, client.Item{Queue: name, Partition: name, TransactionID: name})
			}
			_, err := c.Push(t.Context(), items)
			require.NoError(t, err)

			for _, name := range awkwardNames {
				request := client.PopRequest{Queue: name, Partition: name, Group: name, Mode: "all"}
				got, err := c.Pop(t.Context(), request)
				require.NoError(t, err, name)
				require.NotNil(t, got, name)
				require.Equal(t, name, got.Messages[0].TransactionID)

				queues, err := c.Admin().Group(t.Context(), name)
				require.NoError(t, err, name)
				require.Contains(t, queues, name)

				existed, err := c.DeleteQueue(t.Context(), name)
				require.NoError(t, err, name)
				require.True(t, existed, name)
			}

			large := `{"items":[{"queue":"large","payload":"` + strings.Repeat("x", 2<<20) + `"}]}`
			require.Equal(t, http.StatusCreated, testkit.Call(t, http.MethodPost, base+"/api/v1/push", large).Status)
			require.Contains(t, testkit.Call(t, http.MethodGet, base+"/ui/queues", "").Body, "large")
		})
	}
}

func startBroker(t *testing.T, settings ...string) *testkit.Member {
	return testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, settings...)[0]
}
