package s3

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit/certtest"
	"waggle/internal/testkit/s3test"
)

var testObject = connector.Object{Name: "a/%2E b", ContentType: "application/gzip", Body: []byte("body")}

func TestMain(m *testing.M) {
	if err := os.Setenv("AWS_EC2_METADATA_DISABLED", "true"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// openBucket opens the destination that has these keys.
func openBucket(t *testing.T, keys string) *bucket {
	file, errs := connector.Load(writeFile(t, "destinations: {d: {queue: q, "+keys+"}}"), os.Getenv)
	require.Empty(t, errs)

	opened, err := open(file.Destinations["d"])
	require.NoError(t, err)
	t.Cleanup(opened.Close)
	return opened.(*bucket)
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAnUploadIsSignedAndCarriesChecksums(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	b := openBucket(t, s3test.Keys(fake.URL)+", region: eu-west-1, sessionToken: session")
	require.NoError(t, b.Put(t.Context(), testObject))

	require.Equal(t, s3test.Objects{testObject.Name: testObject.Body}, fake.Objects())
	header := fake.LastHeader()
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256(testObject.Body)), header.Get("X-Amz-Content-Sha256"))
	require.Regexp(t, "Credential="+s3test.AccessKey+`/\d+/eu-west-1/s3/`, header.Get("Authorization"))
	require.Equal(t, "session", header.Get("X-Amz-Security-Token"))
	require.Equal(t, "application/gzip", header.Get("Content-Type"))
}

func TestAnExistingObjectIsKeptIfTheStoreCan(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	b := openBucket(t, s3test.Keys(fake.URL))
	require.NoError(t, b.Put(t.Context(), testObject))

	retried := connector.Object{Name: testObject.Name, Body: []byte("less"), KeepExisting: true}
	require.NoError(t, b.Put(t.Context(), retried))
	require.Equal(t, testObject.Body, fake.Objects()[testObject.Name])

	unconditional := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-None-Match") != "" {
			s3test.Refuse(w, http.StatusNotImplemented, "NotImplemented")
			return
		}
		fake.ServeHTTP(w, r)
	})
	require.NoError(t, openBucket(t, s3test.Keys(unconditional)).Put(t.Context(), retried))
	require.Equal(t, retried.Body, fake.Objects()[testObject.Name])
}

func TestAnUploadIfAbsentReportsAnExistingObject(t *testing.T) {
	t.Parallel()
	fake := s3test.NewFake(t)
	object := connector.Object{Name: "a", Body: []byte("body"), IfAbsent: true}
	b := openBucket(t, s3test.Keys(fake.URL))
	require.NoError(t, b.Put(t.Context(), object))
	require.ErrorIs(t, b.Put(t.Context(), object), connector.ErrObjectExists)
}

// refuseConditions returns a bucket whose store refuses uploads with If-None-Match, and the number of those.
func refuseConditions(t *testing.T, status int, code string, others http.Handler) (*bucket, *atomic.Int32) {
	refused := new(atomic.Int32)
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-None-Match") == "" {
			others.ServeHTTP(w, r)
			return
		}
		refused.Add(1)
		s3test.Refuse(w, status, code)
	})
	return openBucket(t, s3test.Keys(endpoint)), refused
}

func TestAStoreThatRejectsConditionsGetsUploadsWithoutThem(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status int
		code   string
	}{
		{501, "NotImplemented"},
		{400, "NotImplemented"},
		{400, "InvalidArgument"},
		{400, ""},
		{404, "NoSuchKey"},
	} {
		t.Run(fmt.Sprint(c.status, c.code), func(t *testing.T) {
			fake := s3test.NewFake(t)
			b, _ := refuseConditions(t, c.status, c.code, fake)
			require.NoError(t, b.Put(t.Context(), connector.Object{Name: "a", Body: []byte("a"), KeepExisting: true}))

			b, refused := refuseConditions(t, c.status, c.code, fake)
			for _, name := range []string{"b", "c"} {
				require.NoError(t, b.Put(t.Context(), connector.Object{Name: name, Body: []byte(name), IfAbsent: true}))
			}
			require.EqualValues(t, 1, refused.Load(), "the rejection is remembered")
			require.Equal(t, []string{"a", "b", "c"}, fake.Objects().Names())
		})
	}
}

func TestOtherFailuresKeepTheCondition(t *testing.T) {
	t.Parallel()
	object := connector.Object{Name: "a", Body: []byte("body"), IfAbsent: true}
	fake := s3test.NewFake(t)
	for _, code := range []string{
		"RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch", "ExpiredToken", "InvalidToken",
		"TokenRefreshRequired", "KMS.ThrottlingException", "EntityTooLarge",
	} {
		b, _ := refuseConditions(t, http.StatusBadRequest, code, fake)
		require.ErrorContains(t, b.Put(t.Context(), object), code)
		require.Empty(t, fake.Objects(), code)
	}

	refusesAll := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s3test.Refuse(w, http.StatusBadRequest, "InvalidArgument")
	})
	b, refused := refuseConditions(t, http.StatusBadRequest, "InvalidArgument", refusesAll)
	require.Error(t, b.Put(t.Context(), object))
	require.Error(t, b.Put(t.Context(), object))
	require.EqualValues(t, 2, refused.Load(), "the condition was not the cause")
}

func TestOnlyADefiniteResponseIsARefusal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status            int
		code              string
		refused, tooLarge bool
	}{
		{400, "EntityTooLarge", true, true},
		{413, "", true, true},
		{403, "AccessDenied", true, false},
		{408, "", false, false},
		{409, "ConditionalRequestConflict", false, false},
		{500, "InternalError", false, false},
		{504, "", false, false},
		{200, "AWebPage", false, false},
	} {
		endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) { s3test.Refuse(w, c.status, c.code) })
		err := openBucket(t, s3test.Keys(endpoint)).Put(t.Context(), testObject)

		refusal, refused := errors.AsType[*connector.RefusedError](err)
		require.Equal(t, c.refused, refused, c)
		require.Equal(t, c.tooLarge, refused && refusal.TooLarge, c)
	}
}

func TestErrorsNameTheirRemedy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status       int
		code, remedy string
	}{
		{404, "NoSuchBucket", "create the bucket"},
		{403, "SignatureDoesNotMatch", "correct secretAccessKey"},
		{403, "AccessDenied", "s3:PutObject"},
		{400, "ExpiredToken", "renew sessionToken"},
		{400, "AuthorizationHeaderMalformed", "set region"},
		{412, "PreconditionFailed", "check endpoint"},
		{503, "SlowDown", "will be retried"},
		{200, "AWebPage", "no ETag"},
	} {
		endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) { s3test.Refuse(w, c.status, c.code) })
		require.ErrorContains(t, openBucket(t, s3test.Keys(endpoint)).Put(t.Context(), testObject), c.remedy)
	}

	broken := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	require.ErrorContains(t, openBucket(t, s3test.Keys(broken)).Put(t.Context(), testObject), "the store is running")

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.ErrorContains(t, openBucket(t, s3test.Keys(broken)).Put(expired, testObject), "raise timeoutMs")
}

func TestAStoreIsVerifiedWithTheCAFile(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(s3test.NewFake(t))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	keys := s3test.Keys(server.URL)
	require.ErrorContains(t, openBucket(t, keys).Put(t.Context(), testObject), "tls.caFile")

	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	keys += fmt.Sprintf(", tls: {caFile: %q}", writeFile(t, string(authority)))
	require.NoError(t, openBucket(t, keys).Put(t.Context(), testObject))
}

func TestAStoreGetsTheClientCertificateUnderItsServerName(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	server := httptest.NewUnstartedServer(s3test.NewFake(t))
	server.TLS = authority.MutualTLS(authority.Issue("store.test"))
	server.StartTLS()
	t.Cleanup(server.Close)

	identity := authority.Issue("waggle")
	block := fmt.Sprintf(", tls: {caFile: %q, certFile: %q, keyFile: %q, serverName: store.test}",
		authority.CertFile, identity.CertFile, identity.KeyFile)
	require.NoError(t, openBucket(t, s3test.Keys(server.URL)+block).Put(t.Context(), testObject))
}

func TestPathStyleDecidesWhereTheBucketIsNamed(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s3test.Refuse(w, http.StatusBadRequest, r.Host+r.URL.Path)
	}))
	t.Cleanup(server.Close)

	for key, want := range map[string]string{
		"":                   `"localhost/archive/a"`,
		", pathStyle: true":  `"localhost/archive/a"`,
		", pathStyle: false": `"archive.localhost/a"`,
	} {
		b := openBucket(t, s3test.Keys("http://localhost")+key)
		b.transport.Proxy = nil
		b.transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
		}
		require.ErrorContains(t, b.Put(t.Context(), connector.Object{Name: "a"}), want)
	}
}
