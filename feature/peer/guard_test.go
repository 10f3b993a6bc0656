package peer

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

const (
	path   = "/api/v1/ephemeral/queue/a%2Fb?group=g"
	served = path + " body"
)

var echo = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, _ = fmt.Fprintf(w, "%s %s", r.RequestURI, body)
})

// listener is a transport that leads to one handler, whatever the address.
type listener struct{ http.Handler }

func (l listener) RoundTrip(sent *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(sent.Body)
	received := httptest.NewRequest(sent.Method, sent.URL.RequestURI(), strings.NewReader(string(body)))
	received.Header = sent.Header
	response := httptest.NewRecorder()
	l.ServeHTTP(response, received)
	return response.Result(), nil
}

func (m member) listener() listener { return listener{m.Guard(echo, zap.NewNop())} }

// forward returns the body of the response, or the text of the error.
func forward(t *testing.T, transport http.RoundTripper, to member) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, to.HTTP+path, strings.NewReader("body"))
	require.NoError(t, err)
	request.Header.Set(ForwardedHeader, "1")

	response, err := transport.RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(body)
}

func TestOnlyTheNamedBrokerServesARequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, b, c := r.add("a"), r.add("b"), r.add("c")
		foreign := newRegistry().add("b")
		r.run(time.Second, a)

		require.Equal(t, served, forward(t, a.Transport(b.listener()), b), "b has not read the registry yet")
		require.Contains(t, forward(t, a.Transport(c.listener()), b), errOtherBroker.Error())
		require.Contains(t, forward(t, a.Transport(foreign.listener()), b), errOtherCluster.Error())
		require.Equal(t, pathPrefix+served, forward(t, a.Transport(listener{echo}), b), "0.5.0 has no such route")

		restarted := r.add("b")
		require.Equal(t, served, forward(t, a.Transport(restarted.listener()), b))
	})
}

func TestAPendingBrokerIsNeitherUsedNorServed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		pending := r.add("pending")
		r.promote()
		a := r.add("a")
		a.Refresh(t.Context())
		pending.Refresh(t.Context())

		require.Contains(t, forward(t, a.Transport(pending.listener()), pending), ErrUnregistered.Error())
		require.Contains(t, forward(t, pending.Transport(a.listener()), a), errUnknownSender.Error())

		go r.run(time.Second, pending)
		require.Equal(t, served, forward(t, pending.Transport(a.listener()), a), "the request waits for the heartbeat")
	})
}

func TestUnnamedRequestsAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newRegistry().add("a")
		require.Contains(t, forward(t, a.listener(), a), errUnnamed.Error())
	})
}
