package s3

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
)

var slowDown = s3test.Refusal(http.StatusServiceUnavailable, "SlowDown")

func TestEachOperationIsRepeatedAfterAPassingFailure(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]s3test.Fault{
		"InternalError":        s3test.Refusal(http.StatusInternalServerError, "InternalError"),
		"SlowDown":             slowDown,
		"SlowDown with 400":    s3test.Refusal(http.StatusBadRequest, "SlowDown"),
		"RequestTimeout":       s3test.Refusal(http.StatusBadRequest, "RequestTimeout"),
		"a proxy's 502":        respond(http.StatusBadGateway, "", "<html>bad gateway</html>"),
		"a dropped connection": s3test.Outage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, objectstore.Check(t.Context(), faultyStore(t, s3test.Every(2, fault))))
		})
	}
}

func TestALongListingContinuesAfterEachFailure(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	for i := range 60 {
		fake.Store(fmt.Sprintf("%02d", i), []byte("a"))
	}
	proxy := s3test.NewProxy(t, fake.URL)
	proxy.Inject(s3test.Every(2, slowDown))

	require.Equal(t, fake.Objects().Names(), storetest.Names(t, openStore(t, s3test.Keys(proxy.URL)), ""))
}

func TestRetriesAreBounded(t *testing.T) {
	t.Parallel()
	proxy := s3test.NewProxy(t, s3test.NewFake(t).URL)
	s := openStore(t, s3test.Keys(proxy.URL))

	proxy.Inject(slowDown)
	require.ErrorContains(t, s.Put(t.Context(), "a", nil), "SlowDown")
	require.Equal(t, 4, proxy.Requests(s3test.Put))
	require.ErrorContains(t, s.List(t.Context(), "", nil), "SlowDown")
	require.Equal(t, 4, proxy.Requests(s3test.List))

	reader := objectread.New(objectread.Config{Store: s})
	defer reader.Close()
	to := objectref.To("a", 0, objectref.Format, make([]byte, 1000))
	reference := to.Encode()
	require.ErrorContains(t, reader.Resolve(t.Context(), []*[]byte{&reference}, objectread.Random)[0], "SlowDown")
	require.Equal(t, 4, proxy.Requests(s3test.Get), "the reader adds no attempts of its own")

	proxy.Inject(s3test.Refusal(http.StatusForbidden, "AccessDenied"))
	require.Error(t, s.Delete(t.Context(), "a"))
	require.Equal(t, 1, proxy.Requests(s3test.Delete))

	ctx, cancel := context.WithCancel(t.Context())
	proxy.Inject(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		cancel()
		slowDown(w, r, store)
	})
	require.Error(t, s.Delete(ctx, "a"))
	require.Equal(t, 2, proxy.Requests(s3test.Delete))
}
