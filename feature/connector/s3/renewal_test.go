package s3

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
)

// inProcess serves requests without a network, so that a test can use a fake clock.
type inProcess http.HandlerFunc

func (handler inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	handler(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// account is a store, and an issuer whose session tokens are numbered.
type account struct {
	*store
	fake *s3test.Fake
	// lifetime is 0 for credentials without an expiry.
	lifetime         time.Duration
	asked            atomic.Int32
	failing, hanging atomic.Bool
	// The store refuses the tokens up to revoked with this code.
	revoked int32
	code    string
}

func withAccount(t *testing.T, test func(*testing.T, *account)) {
	t.Parallel()
	fake := s3test.NewFake(t)
	synctest.Test(t, func(t *testing.T) {
		b := openWithRole(t, fake.URL, fmt.Sprintf("type: container, endpoint: %q", fake.URL))
		a := &account{store: &store{bucket: b}, fake: fake, lifetime: time.Hour, code: "ExpiredToken"}
		b.transport.RegisterProtocol("http", inProcess(a.serve))
		b.roleTransport.RegisterProtocol("http", inProcess(a.issue))
		test(t, a)
	})
}

func (a *account) issue(w http.ResponseWriter, r *http.Request) {
	number := a.asked.Add(1)
	if a.hanging.Load() {
		<-r.Context().Done()
	}
	if a.failing.Load() {
		w.WriteHeader(http.StatusInternalServerError)
	}

	_, _ = fmt.Fprintf(w, `{"AccessKeyId": "temporary", "SecretAccessKey": "dummy", "Token": "token%05d"`, number)
	if a.lifetime != 0 {
		_, _ = fmt.Fprintf(w, `, "Expiration": %q`, time.Now().Add(a.lifetime).Format(time.RFC3339))
	}
	_, _ = io.WriteString(w, "}")
}

func (a *account) serve(w http.ResponseWriter, r *http.Request) {
	token := r.Header.Get("X-Amz-Security-Token")
	if token > fmt.Sprintf("token%05d", a.revoked) {
		a.fake.ServeHTTP(w, r)
		return
	}
	w.WriteHeader(http.StatusBadRequest)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", a.code, token)
}

// use makes each kind of request of an archive and of tiering.
func (a *account) use(t *testing.T) {
	t.Helper()
	require.NoError(t, a.bucket.Put(t.Context(), testObject))
	require.NoError(t, objectstore.Check(t.Context(), a))
	synctest.Wait()
}

func TestAFailedEarlyRenewalFailsNoRequest(t *testing.T) {
	withAccount(t, func(t *testing.T, a *account) {
		a.use(t)
		a.failing.Store(true)
		time.Sleep(50 * time.Minute)
		for range 60 {
			a.use(t)
			time.Sleep(time.Second)
		}
		require.InDelta(t, 10, a.asked.Load(), 5)

		a.failing.Store(false)
		time.Sleep(time.Minute)
		a.use(t)
		a.use(t)
		require.NotEqual(t, "token00001", a.fake.LastHeader().Get("X-Amz-Security-Token"))
	})
}

func TestAHangingEarlyRenewalDelaysNoRequest(t *testing.T) {
	withAccount(t, func(t *testing.T, a *account) {
		a.use(t)
		a.hanging.Store(true)
		time.Sleep(50 * time.Minute)

		began := time.Now()
		a.use(t)
		require.Zero(t, time.Since(began))
		require.EqualValues(t, 2, a.asked.Load())
	})
}

func TestTheStoreDecidesWhetherCredentialsHaveExpired(t *testing.T) {
	withAccount(t, func(t *testing.T, a *account) {
		a.use(t)
		a.hanging.Store(true)
		time.Sleep(2 * time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, a.bucket.Put(ctx, testObject))

		a.hanging.Store(false)
		a.failing.Store(true)
		time.Sleep(time.Minute)
		a.use(t)

		a.revoked = 1
		require.Regexp(t, "ExpiredToken.*get container credentials: status 500", a.bucket.Put(t.Context(), testObject))
	})
}

func TestRejectedCredentialsAreReplacedWithinTheRequest(t *testing.T) {
	withAccount(t, func(t *testing.T, a *account) {
		a.use(t)
		ctx := t.Context()
		for _, a.code = range []string{"ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId"} {
			revoke := func() {
				time.Sleep(time.Minute)
				a.revoked = a.asked.Load()
			}
			revoke()
			require.NoError(t, a.bucket.Put(ctx, testObject))
			revoke()
			_, err := storetest.Read(ctx, a, testObject.Name, 0, 1)
			require.NoError(t, err)
			revoke()
			require.Len(t, storetest.Names(t, a, ""), 1)
			revoke()
			require.NoError(t, a.Delete(ctx, testObject.Name))
		}
	})
}

func TestARevokedSessionIsReplaced(t *testing.T) {
	withAccount(t, func(t *testing.T, a *account) {
		a.use(t)
		a.revoked, a.code = 1, "AccessDenied"
		time.Sleep(time.Minute)
		err := a.bucket.Put(t.Context(), testObject)
		require.ErrorContains(t, err, "AccessDenied")

		synctest.Wait()
		a.use(t)
	})
}

func TestTheIssuerIsNotAskedForEachRequest(t *testing.T) {
	for name, prepare := range map[string]func(*account){
		"it fails":                 func(a *account) { a.failing.Store(true) },
		"it issues expired keys":   func(a *account) { a.lifetime = -time.Hour },
		"it names no expiry":       func(a *account) { a.lifetime = 0 },
		"the store rejects them":   func(a *account) { a.revoked = 9999 },
		"the store denies a write": func(a *account) { a.revoked, a.code = 9999, "AccessDenied" },
	} {
		t.Run(name, func(t *testing.T) {
			withAccount(t, func(t *testing.T, a *account) {
				prepare(a)
				for range 100 {
					require.NotContains(t, fmt.Sprint(a.bucket.Put(t.Context(), testObject)), "token0")
					time.Sleep(100 * time.Millisecond)
				}
				require.Less(t, a.asked.Load(), int32(8))
			})
		})
	}
}

func TestAmazonsErrorCodesNameTheirRemedy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status       int
		code, remedy string
	}{
		{307, "TemporaryRedirect", "set region"},
		{400, "KMS.DisabledException", "KMS key"},
		{400, "KMS.ThrottlingException", "overloaded"},
		{400, "RequestTimeout", "the network"},
		{403, "AllAccessDisabled", "provider"},
		{403, "InvalidObjectState", "restore it"},
		{409, "ConditionalRequestConflict", "another request"},
		{409, "OperationAborted", "another request"},
	} {
		_, err := faultyStore(t, s3test.Refusal(c.status, c.code)).Get(t.Context(), "a", 0, 1)
		require.ErrorContains(t, err, c.remedy)
	}
}

func TestThrottlingKeepsTheConditionOfAnUpload(t *testing.T) {
	t.Parallel()
	for code := range strings.FieldsSeq("Throttling ThrottlingException RequestLimitExceeded SlowDown") {
		b, _ := refuseConditions(t, http.StatusBadRequest, code, s3test.NewFake(t))
		object := connector.Object{Name: "a", Body: []byte("a"), KeepExisting: true}
		require.ErrorContains(t, b.Put(t.Context(), object), "overloaded")
	}
}
