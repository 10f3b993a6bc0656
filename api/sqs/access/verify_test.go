package access

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
)

var billing = action.Caller{Tenant: uuid.MustParse(ownTenant), Subject: "billing-service", Roles: auth.RoleReadWrite}

// The requests in testdata were signed by botocore 1.43.11, at testTime and with the key of billingFile.
func TestBotocoreSignaturesAreAccepted(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/botocore.json")
	require.NoError(t, err)
	var cases []struct {
		Name, Method, URL, Body string
		Headers                 map[string]string
	}
	require.NoError(t, json.Unmarshal(text, &cases))
	require.NotEmpty(t, cases)

	f := newFixture(t)
	for _, c := range cases {
		r := httptest.NewRequest(c.Method, c.URL, nil)
		for name, value := range c.Headers {
			r.Header.Set(name, value)
		}
		r.Header.Set("X-Forwarded-For", "added by a proxy")

		caller, refusal := f.Authenticate(r, []byte(c.Body))
		require.Nil(t, refusal, c.Name)
		require.Equal(t, billing, caller, c.Name)

		_, refusal = f.Authenticate(r, []byte(c.Body+"&Action=DeleteQueue"))
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "does not match")
	}
}

// This is get-vanilla of AWS's Signature Version 4 test suite. Its service is not sqs, so it cannot go through verify.
func TestAWSTestVector(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodGet, "https://example.amazonaws.com/", nil)
	r.Header.Set("X-Amz-Date", "20150830T123600Z")
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, "+
		"SignedHeaders=host;x-amz-date, Signature=5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31")

	claimed, refusal := parseSignature(r.Header, nil)
	require.Nil(t, refusal)
	signed, refusal := claimed.signedPart(r, 0)
	require.Nil(t, refusal)

	const emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	computed, err := claimed.sign(t.Context(), signed, emptyHash, keySecret)
	require.NoError(t, err)
	require.Equal(t, claimed.value, computed)
}

// inBothForms runs a test for the Authorization header and for a presigned URL.
func inBothForms(t *testing.T, test func(t *testing.T, form func(*signing))) {
	t.Run("header", func(t *testing.T) { test(t, func(*signing) {}) })
	t.Run("presigned", func(t *testing.T) { test(t, presigned) })
}

func TestChangedRequestsAreRefused(t *testing.T) {
	t.Parallel()
	changes := map[string]func(*http.Request){
		"method":          func(r *http.Request) { r.Method = http.MethodGet },
		"host":            func(r *http.Request) { r.Host = "localhost:9325" },
		"path":            func(r *http.Request) { r.URL.Path = "/0/other" },
		"added parameter": func(r *http.Request) { r.URL.RawQuery += "&Action=DeleteQueue" },
		"second value":    func(r *http.Request) { r.URL.RawQuery += "&a=2" },
		"longer lifetime": func(r *http.Request) { r.URL.RawQuery += "&X-Amz-Expires=9999" },
		"second date":     func(r *http.Request) { r.URL.RawQuery += "&X-Amz-Date=20250301T120001Z" },
		"semicolon":       func(r *http.Request) { r.URL.RawQuery += "&b=1;Action=DeleteQueue" },
		"bad escape":      func(r *http.Request) { r.URL.RawQuery += "&b=%zz" },
		"other target":    func(r *http.Request) { r.Header.Set("X-Amz-Target", "AmazonSQS.DeleteQueue") },
		"second target":   func(r *http.Request) { r.Header.Add("X-Amz-Target", "AmazonSQS.DeleteQueue") },
		"no target":       func(r *http.Request) { r.Header.Del("X-Amz-Target") },
	}

	f := newFixture(t)
	inBothForms(t, func(t *testing.T, form func(*signing)) {
		caller, refusal := f.Authenticate(signedRequest(t, form), []byte(testBody))
		require.Nil(t, refusal)
		require.Equal(t, billing, caller)

		_, refusal = f.Authenticate(signedRequest(t, form), []byte(strings.Replace(testBody, "q", "r", 1)))
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "does not match")

		for name, change := range changes {
			t.Run(name, func(t *testing.T) {
				r := signedRequest(t, form)
				change(r)
				caller, refusal := f.Authenticate(r, []byte(testBody))
				requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "")
				require.Zero(t, caller)
			})
		}
	})
}

func TestWrongSigningIsRefused(t *testing.T) {
	t.Parallel()
	unsignedBody := func(s *signing) { s.bodyHash = "UNSIGNED-PAYLOAD" }
	declaredUnsigned := func(s *signing) {
		unsignedBody(s)
		s.request.Header.Set("X-Amz-Content-Sha256", s.bodyHash)
	}
	unknown, wrong := protocol.InvalidClientTokenID, protocol.SignatureDoesNotMatch
	cases := []struct {
		change func(*signing)
		code   protocol.Code
		text   string
	}{
		{func(s *signing) { s.keyID = "Billing" }, unknown, "is unknown"},
		{func(s *signing) { s.keyID, s.secret = "absent", "" }, unknown, "is unknown"},
		{func(s *signing) { s.keyID = keySecret[:13] }, unknown, "is unknown"},
		{func(s *signing) { s.keyID = keySecret }, wrong, "must have the form"},
		{func(s *signing) { s.secret += "x" }, wrong, `check the secret of the key "billing"`},
		{func(s *signing) { s.service = "sns" }, wrong, `the service "sns"`},
		{unsignedBody, wrong, "that the body is signed"},
		{declaredUnsigned, wrong, "turn on payload signing"},
	}

	f := newFixture(t)
	inBothForms(t, func(t *testing.T, form func(*signing)) {
		for _, c := range cases {
			_, refusal := f.Authenticate(signedRequest(t, form, c.change), []byte(testBody))
			requireRefusal(t, refusal, c.code, c.text)
		}
	})
	require.Positive(t, f.logged("WG0947"))
	require.Less(t, f.logged("WG0947"), len(cases), "the log is rate-limited")
}

func TestTargetMustBeSigned(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	inBothForms(t, func(t *testing.T, form func(*signing)) {
		r := signedRequest(t, form, func(s *signing) { s.request.Header.Del("X-Amz-Target") })
		_, refusal := f.Authenticate(r, []byte(testBody))
		require.Nil(t, refusal)

		r.Header.Set("X-Amz-Target", "AmazonSQS.DeleteQueue")
		_, refusal = f.Authenticate(r, []byte(testBody))
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "x-amz-target must be signed")
	})
}

func TestClockTolerance(t *testing.T) {
	t.Parallel()
	ages := map[time.Duration]string{
		-15*time.Minute - time.Second: "Signature not yet current",
		-15 * time.Minute:             "",
		15 * time.Minute:              "",
		15*time.Minute + time.Second:  "Signature expired",
	}

	f := newFixture(t)
	inBothForms(t, func(t *testing.T, form func(*signing)) {
		for age, text := range ages {
			r := signedRequest(t, form, func(s *signing) { s.at = testTime.Add(-age) })
			_, refusal := f.Authenticate(r, []byte(testBody))
			if text == "" {
				require.Nil(t, refusal, age)
				continue
			}
			requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, text)
		}
	})
}

func TestPresignedURLsExpire(t *testing.T) {
	t.Parallel()
	const week, outOfRange = 7 * 24 * time.Hour, "from 1 to 604800 seconds"
	cases := []struct {
		expires string
		age     time.Duration
		text    string
	}{
		{"60", time.Minute, ""},
		{"60", time.Minute + time.Second, "Signature expired"},
		{"604800", week, ""},
		{"604800", week + time.Second, "Signature expired"},
		{"604800", -16 * time.Minute, "Signature not yet current"},
		{"604801", 0, outOfRange},
		{"0", 0, outOfRange},
		{"-1", 0, outOfRange},
		{"18446744074", 0, outOfRange},
		{"soon", 0, outOfRange},
	}

	f := newFixture(t)
	for _, c := range cases {
		r := signedRequest(t, presigned, func(s *signing) {
			s.at = testTime.Add(-c.age)
			s.request.URL.RawQuery = "X-Amz-Expires=" + c.expires
		})
		_, refusal := f.Authenticate(r, []byte(testBody))
		if c.text == "" {
			require.Nil(t, refusal, c)
			continue
		}
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, c.text)
	}

	// The parameter does not extend a signature in the header.
	r := signedRequest(t, func(s *signing) {
		s.at = testTime.Add(-time.Hour)
		s.request.URL.RawQuery = "X-Amz-Expires=604800"
	})
	_, refusal := f.Authenticate(r, []byte(testBody))
	requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "Signature expired")
}

func TestHeadersAreCheckedWithoutTheBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	inBothForms(t, func(t *testing.T, form func(*signing)) {
		require.Nil(t, f.CheckHeaders(signedRequest(t, form)))

		r := signedRequest(t, form, func(s *signing) { s.keyID = "absent" })
		requireRefusal(t, f.CheckHeaders(r), protocol.InvalidClientTokenID, "is unknown")
	})
	require.Positive(t, f.logged("WG0947"))

	r := httptest.NewRequest(http.MethodPost, "/", nil)
	requireRefusal(t, f.CheckHeaders(r), protocol.InvalidClientTokenID, "has no credentials")
	require.Nil(t, newFixture(t, func(c *Config) { c.Verifier = nil }).CheckHeaders(r))

	r.Header.Set(tokenName, "not a JWT")
	requireRefusal(t, f.CheckHeaders(r), protocol.InvalidClientTokenID, "the session token was refused")
}
