package access

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
)

func TestMalformedAuthorizationIsRefused(t *testing.T) {
	t.Parallel()
	var many strings.Builder
	for i := range maxSignedHeaders - 3 {
		fmt.Fprintf(&many, "a%02d;", i)
	}
	cases := []struct{ old, new, text string }{
		{algorithm, "Bearer", "a JWT belongs in X-Amz-Security-Token"},
		{algorithm, "AWS4-ECDSA-P256-SHA256", "must begin with AWS4-HMAC-SHA256"},
		{"Credential=", "Signature=", "once each"},
		{"Credential=", "Extra=1, Credential=", "once each"},
		{"Credential=", "credential=", "must have the form"},
		{"aws4_request", "aws4_request/", "must have the form"},
		{"/20250301/", "/20250228/", "the day in the credential"},
		{"Signature=", "Signature=00", "64 hexadecimal digits"},
		{"host;", "", "host must be signed"},
		{"x-amz-date;", "", "x-amz-date must be signed"},
		{"host;", "host;host;", "different names"},
		{"content-length;host;", "host;content-length;", "ascending order"},
		{"content-length;", "Content-Length;", "lower case"},
		{"SignedHeaders=", "SignedHeaders=;", "must list"},
		{"SignedHeaders=", "SignedHeaders=" + many.String(), "1 to 64"},
		{"host;", "host;lost;", `"lost" is missing`},
	}

	f := newFixture(t)
	for _, c := range cases {
		r := signedRequest(t)
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), c.old, c.new, 1))
		_, refusal := f.Authenticate(r, []byte(testBody))
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, c.text)
	}
}

func TestIncompleteOrAmbiguousSignaturesAreRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	refused := func(r *http.Request, change func(*http.Request), text string) {
		t.Helper()
		change(r)
		_, refusal := f.Authenticate(r, []byte(testBody))
		requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, text)
	}
	inQuery := func(old, changed string) func(*http.Request) {
		return func(r *http.Request) { r.URL.RawQuery = strings.Replace(r.URL.RawQuery, old, changed, 1) }
	}

	refused(signedRequest(t), func(r *http.Request) { r.Header.Del(dateName) }, "one X-Amz-Date header")
	refused(signedRequest(t), func(r *http.Request) { r.Header.Add(dateName, "x") }, "one X-Amz-Date header")
	refused(signedRequest(t), func(r *http.Request) { r.Header.Add("Authorization", "x") }, "one Authorization")
	refused(signedRequest(t), func(r *http.Request) { r.Header.Set(dateName, "20250301T120000.5Z") }, "of the form")
	refused(signedRequest(t), inQuery("a=1", "a=1&X-Amz-Signature=1"), "send only one")
	refused(signedRequest(t, presigned), inQuery("X-Amz-Credential", "other"), "X-Amz-Credential once")
	refused(signedRequest(t, presigned), inQuery("SHA256", "SHA1"), "X-Amz-Algorithm must be")
	refused(signedRequest(t, presigned), inQuery("host%3B", ""), "host must be signed")

	_, refusal := f.Authenticate(signedRequest(t), nil)
	requireRefusal(t, refusal, protocol.SignatureDoesNotMatch, "content-length cannot be signed without a body")

	r := signedRequest(t)
	r.Header.Del("Authorization")
	_, refusal = f.Authenticate(r, []byte(testBody))
	requireRefusal(t, refusal, protocol.InvalidClientTokenID, "no credentials")
}

func randomText(random *rand.Rand, alphabet string, length int) string {
	runes := []rune(alphabet)
	text := make([]rune, length)
	for i := range text {
		text[i] = runes[random.IntN(len(runes))]
	}
	return string(text)
}

// Any signed request is accepted, and none after a character of its Authorization header is replaced.
func TestSignatureProperty(t *testing.T) {
	t.Parallel()
	const alphabet = "aZ09 -._~+/%=&;,:*é"
	random := rand.New(rand.NewPCG(36, 1))
	f := newFixture(t)

	for range 500 {
		vary := func(s *signing) {
			query := url.Values{}
			for range random.IntN(4) {
				query.Add(randomText(random, alphabet, 2), randomText(random, alphabet, random.IntN(6)))
				s.request.Header.Add("X-"+randomText(random, "ab", 1), randomText(random, alphabet, random.IntN(9)))
			}
			s.request.URL.RawQuery = query.Encode()
			s.request.URL.Path = "/" + randomText(random, alphabet, random.IntN(9))
		}
		_, refusal := f.Authenticate(signedRequest(t, vary, presigned), []byte(testBody))
		require.Nil(t, refusal)

		r := signedRequest(t, vary)
		_, refusal = f.Authenticate(r, []byte(testBody))
		require.Nil(t, refusal)

		header := r.Header.Get("Authorization")
		at := random.IntN(len(header))
		changed := header[:at] + randomText(random, "0az/;,= ", 1) + header[at+1:]
		r.Header.Set("Authorization", changed)
		_, refusal = f.Authenticate(r, []byte(testBody))
		require.Equal(t, changed == header, refusal == nil, changed)
	}
}

// Whatever is accepted must carry the one valid signature, and no refusal may repeat much of the input.
func FuzzAuthorization(f *testing.F) {
	fixture := newFixture(f)
	inHeader, inQuery := signedRequest(f), signedRequest(f, presigned)
	f.Add(inHeader.Header.Get("Authorization"), inHeader.Header.Get(dateName), inHeader.URL.RawQuery)
	f.Add("", "", inQuery.URL.RawQuery)
	f.Add(algorithm+" Credential=////,,", "0", "%")

	valueOf := func(r *http.Request) []byte {
		claimed, _ := parseSignature(r.Header, r.URL.Query())
		return claimed.value
	}
	valid := [][]byte{valueOf(inHeader), valueOf(inQuery)}

	f.Fuzz(func(t *testing.T, authorization, date, query string) {
		r := inHeader.Clone(t.Context())
		r.Header.Set("Authorization", authorization)
		r.Header.Set(dateName, date)
		r.URL.RawQuery = query

		caller, refusal := fixture.Authenticate(r, []byte(testBody))
		if refusal == nil {
			require.Equal(t, billing, caller)
			require.Contains(t, valid, valueOf(r))
			return
		}
		require.Zero(t, caller)
		require.Equal(t, http.StatusForbidden, refusal.Code.Status)
		require.Less(t, len(refusal.Message), 1200)
	})
}
