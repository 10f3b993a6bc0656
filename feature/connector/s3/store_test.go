package s3

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
)

func openStore(t *testing.T, keys string) objectstore.Store {
	file, errs := connector.LoadObjectStore(writeFile(t, "{"+keys+"}"), os.Getenv)
	require.Empty(t, errs)

	opened, err := OpenStore(&file.Destination)
	require.NoError(t, err)
	return opened
}

func faultyStore(t *testing.T, fault s3test.Fault) objectstore.Store {
	proxy := s3test.NewProxy(t, s3test.NewFake(t).URL)
	proxy.Inject(fault)
	return openStore(t, s3test.Keys(proxy.URL))
}

func respond(status int, contentRange, body string) s3test.Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Range", contentRange)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func ignoreRange(w http.ResponseWriter, r *http.Request, store http.Handler) {
	r.Header.Del("Range")
	store.ServeHTTP(w, r)
}

func TestAPrefixIsAStore(t *testing.T) {
	t.Parallel()
	keys := s3test.Keys(s3test.NewFake(t).URL)
	whole := openStore(t, keys)
	require.NoError(t, whole.Put(t.Context(), "a/b2/other", []byte("a")))

	storetest.Run(t, openStore(t, keys+", prefix: a/b"), 25)
	require.Equal(t, "s3://archive/a/b", openStore(t, keys+", prefix: a/b/").Location())
	require.Equal(t, "s3://archive", whole.Location())
}

func TestObjectsHaveATypeThatStoresDoNotCompress(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	require.NoError(t, openStore(t, s3test.Keys(fake.URL)).Put(t.Context(), "a", []byte("text")))
	require.Equal(t, "application/x-waggle-segments", fake.LastHeader().Get("Content-Type"))
}

func TestRealSeaweedFSIsAStore(t *testing.T) {
	t.Parallel()
	keys := s3test.Keys(s3test.NewProxy(t, s3test.StartSeaweed(t).URL).URL)
	storetest.Run(t, openStore(t, keys+", prefix: a/b"), 1010)

	for remedy, change := range map[string][]string{
		"correct accessKeyId":     {s3test.AccessKey, "unknown"},
		"correct secretAccessKey": {s3test.SecretKey, "wrong"},
		"s3:GetObject":            {s3test.AccessKey, s3test.WriterKey},
		"the bucket":              {s3test.AccessKey, s3test.WriterKey, s3test.Bucket, "absent"},
	} {
		wrong := openStore(t, strings.NewReplacer(change...).Replace(keys))
		require.ErrorContains(t, objectstore.Check(t.Context(), wrong), remedy)
	}

	_, err := openStore(t, strings.ReplaceAll(keys, s3test.Bucket, "absent")).Get(t.Context(), "a", 0, 1)
	require.ErrorContains(t, err, "create the bucket")
}

func TestAStoreUsesARole(t *testing.T) {
	t.Parallel()
	var issued atomic.Int32
	role := `role: {type: instance, endpoint: "` + issuer(t, time.Hour, &issued) + `"}`
	s := openStore(t, `bucket: archive, endpoint: "`+s3test.NewFake(t).URL+`", `+role)
	require.NoError(t, objectstore.Check(t.Context(), s))
	require.EqualValues(t, 1, issued.Load())
}

func TestOnlyTheStoreCanSayThatAnObjectIsAbsent(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]s3test.Fault{
		"a missing bucket":   s3test.Refusal(http.StatusNotFound, "NoSuchBucket"),
		"a proxy's 404":      respond(http.StatusNotFound, "", "<html>not found</html>"),
		"an empty 404":       respond(http.StatusNotFound, "", ""),
		"a maintenance page": respond(http.StatusOK, "", "<html>back soon</html>"),
		"an outage":          s3test.Outage,
	} {
		s := faultyStore(t, fault)
		_, err := s.Get(t.Context(), "a", 1, 1)
		require.Error(t, err, name)
		require.NotErrorIs(t, err, objectstore.ErrNotFound, name)
		require.Error(t, s.List(t.Context(), "", nil), name)
		require.Error(t, s.Delete(t.Context(), "a"), name)
		require.Error(t, s.Put(t.Context(), "a", nil), name)
	}

	require.NoError(t, faultyStore(t, s3test.Refusal(http.StatusNotFound, "NoSuchKey")).Delete(t.Context(), "a"))
}

func TestAWrongRangeIsAnErrorAndNotAShortObject(t *testing.T) {
	t.Parallel()
	for contentRange, body := range map[string]string{
		"": "abcdefghi", "bytes 0-5/9": "abcdef", "bytes 2-3/9": "cd", "bytes 2-5/9": "cd", "nonsense": "cdef",
	} {
		s := faultyStore(t, respond(http.StatusPartialContent, contentRange, body))
		_, err := storetest.Read(t.Context(), s, "a", 2, 4)
		require.Error(t, err, contentRange)
	}
}

func TestTheCheckNamesTheRemedyOfEachOperation(t *testing.T) {
	t.Parallel()
	denied := s3test.Refusal(http.StatusForbidden, "AccessDenied")
	echo := "<Error><Code>InvalidArgument</Code><Message>" + s3test.AccessKey + "</Message></Error>"
	for remedy, fault := range map[string]s3test.Fault{
		"s3:PutObject":         s3test.Only(s3test.Put, denied),
		"s3:GetObject":         s3test.Only(s3test.Get, denied),
		"s3:ListBucket":        s3test.Only(s3test.List, denied),
		"s3:DeleteObject":      s3test.Only(s3test.Delete, denied),
		"the Range header":     ignoreRange,
		"read-after-write":     s3test.Only(s3test.Get, s3test.Refusal(http.StatusNotFound, "NoSuchKey")),
		"other bytes":          s3test.Only(s3test.Get, respond(206, "bytes 5-14/33", "0123456789")),
		"consistent listings":  s3test.Only(s3test.List, respond(http.StatusOK, "", "<ListBucketResult/>")),
		"the store is running": s3test.Outage,
		"check endpoint":       respond(http.StatusBadRequest, "", echo),
	} {
		err := objectstore.Check(t.Context(), faultyStore(t, fault))
		require.ErrorContains(t, err, remedy)
		require.NotContains(t, err.Error(), s3test.AccessKey)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	require.ErrorContains(t, objectstore.Check(ctx, faultyStore(t, s3test.Hang)), "check endpoint, the network")
}
