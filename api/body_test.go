package api

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/broker"
)

// A body that never comes must not keep the connection, nor a broker from stopping, whoever should have read it.
func TestABodyThatDoesNotArriveIsGivenUp(t *testing.T) {
	t.Parallel()
	f := setup(t, func(f *fixture) { f.settings.BodyTimeout = 200 * time.Millisecond })
	server := httptest.NewServer(f.server)
	defer server.Close()
	for route, status := range map[string]int{
		"POST /api/v1/push": http.StatusBadRequest, "POST /api/v1/nothing": http.StatusNotFound, "GET /api/v1/pop/queue/q": http.StatusBadRequest,
	} {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.SetDeadline(time.Now().Add(20*time.Second)))
		_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{", route)
		require.NoError(t, err)
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err, route)
		answer.Body.Close()
		require.Equal(t, status, answer.StatusCode, route)
	}
}

// Whoever sends a body with a pop is missed as well when he goes.
func TestAPopWithABodyEndsWithItsClient(t *testing.T) {
	t.Parallel()
	f := setup(t)
	parked, ended := make(chan struct{}), make(chan struct{})
	f.pop = func(ctx context.Context, _ broker.PopRequest) (*broker.PopAnswer, error) {
		close(parked)
		<-ctx.Done()
		close(ended)
		return nil, ctx.Err()
	}
	server := httptest.NewServer(f.server)
	defer server.Close()
	ctx, leave := context.WithCancel(t.Context())
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/api/v1/pop/queue/q?wait=true", strings.NewReader("{}"))
	require.NoError(t, err)
	go func() {
		<-parked
		leave()
	}()
	_, err = http.DefaultClient.Do(request) //nolint:bodyclose // there is none
	require.Error(t, err)
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Fatal("still parked")
	}
}

func TestListsOfTinyElementsAreRefused(t *testing.T) {
	t.Parallel()
	f := setup(t)
	many := "[" + strings.Repeat(`{},`, maxItems) + "{}]"
	for path, body := range map[string]string{
		"/api/v1/ack/batch":          `{"acknowledgments":` + many + "}",
		"/api/v1/fetch":              `{"entries":` + many + "}",
		"/api/v1/push":               `{"items":` + strings.ReplaceAll(many, "{}", `{"queue":"q","payload":1}`) + "}",
		"/streams/v1/state/get":      `{"query_id":"q","partition_id":"p","keys":` + strings.ReplaceAll(many, "{}", `""`) + "}",
		"/api/v1/partitions/changed": `{"entries":` + many + "}",
	} {
		answer := f.do("POST", path, body)
		require.Equal(t, http.StatusBadRequest, answer.Code, path)
		require.Contains(t, answer.Body.String(), "more than", path)
	}
}

func TestBodiesMayHaveAByteOrderMark(t *testing.T) {
	t.Parallel()
	require.Equal(t, http.StatusCreated, setup(t).do("POST", "/api/v1/push", "\ufeff"+`{"items":[{"queue":"q","payload":1}]}`).Code)
}

func TestOnlyLargeBodiesWaitForAdmission(t *testing.T) {
	t.Parallel()
	f := setup(t, func(f *fixture) { f.settings.BodyTimeout = time.Second })
	small, all := `{"items":[]}`, f.server.env.MaxBodyBytes+1
	large := small + strings.Repeat(" ", web.LargeBody)
	require.Equal(t, http.StatusCreated, f.do("POST", "/api/v1/push", large).Code)
	others := f.server.env.LargeBodies.NewHold()
	require.True(t, others.TryResize(all), "the admission was released")
	require.Equal(t, http.StatusCreated, f.do("POST", "/api/v1/push", small).Code)
	require.Contains(t, f.do("POST", "/api/v1/push", large).Body.String(), `"reason":"overloaded"`)
}
