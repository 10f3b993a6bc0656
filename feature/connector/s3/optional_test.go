package s3

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit/s3test"
)

// Stores differ in what they implement, so a new header needs a way to upload without it.
func TestAnUploadIsOneRequestWithTheseHeaders(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	var requests atomic.Int32
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		fake.ServeHTTP(w, r)
	})

	large := make([]byte, 17<<20) // the library would begin a multipart upload at 16 MiB
	object := connector.Object{Name: "a", Body: large, IfAbsent: true}
	require.NoError(t, openBucket(t, s3test.Keys(endpoint)).Put(t.Context(), object))

	require.EqualValues(t, 1, requests.Load())
	require.Equal(t, []string{
		"Authorization", "Content-Length", "Content-Md5", "Content-Type", "If-None-Match", "User-Agent",
		"X-Amz-Content-Sha256", "X-Amz-Date",
	}, slices.Sorted(maps.Keys(fake.LastHeader())))
}

// lacking returns a store that keeps objects by name, and does not implement the given headers.
func lacking(t *testing.T, status int, headers ...string) (b *bucket, refused *atomic.Int32) {
	refused = new(atomic.Int32)
	var stored atomic.Bool
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case slices.ContainsFunc(headers, func(name string) bool { return r.Header.Get(name) != "" }):
			refused.Add(1)
			s3test.Refuse(w, status, "NotImplemented")
		case stored.Swap(true) && r.Header.Get("If-None-Match") != "":
			s3test.Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		default:
			w.Header().Set("ETag", `"stored"`)
		}
	})
	return openBucket(t, s3test.Keys(endpoint)), refused
}

func TestAStoreGetsOnlyTheOptionalHeadersThatItImplements(t *testing.T) {
	t.Parallel()
	object := connector.Object{Name: "a", Body: []byte("body"), IfAbsent: true}
	for _, status := range []int{http.StatusBadRequest, http.StatusNotImplemented} {
		for _, c := range []struct {
			lacks []string
			again error
		}{
			{[]string{"If-None-Match"}, nil},
			{[]string{"Content-MD5"}, connector.ErrObjectExists},
			{[]string{"If-None-Match", "Content-MD5"}, nil},
		} {
			t.Run(fmt.Sprint(status, c.lacks), func(t *testing.T) {
				b, refused := lacking(t, status, c.lacks...)
				require.NoError(t, b.Put(t.Context(), object))

				refused.Store(0)
				require.Equal(t, c.again, b.Put(t.Context(), object))
				require.Zero(t, refused.Load(), "the rejection is remembered")
				require.Equal(t, slices.Contains(c.lacks, "Content-MD5"), b.lacksMD5.Load())
			})
		}
	}
}

func TestAStoreThatImplementsNoUploadIsNamed(t *testing.T) {
	t.Parallel()
	b, _ := lacking(t, http.StatusNotImplemented, "Authorization")
	require.ErrorContains(t, b.Put(t.Context(), testObject), "check that endpoint is the store's S3 API")
	require.False(t, b.lacksMD5.Load(), "the checksum was not the cause")
}

func TestNotModifiedMeansThatTheObjectExists(t *testing.T) {
	t.Parallel()
	endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) })
	b := openBucket(t, s3test.Keys(endpoint))

	require.ErrorIs(t, b.Put(t.Context(), connector.Object{Name: "a", IfAbsent: true}), connector.ErrObjectExists)
	require.NoError(t, b.Put(t.Context(), connector.Object{Name: "a", KeepExisting: true}))
	require.ErrorContains(t, b.Put(t.Context(), connector.Object{Name: "a"}), "status 304")
}
