package access

import (
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/api/sqs/protocol"
)

const (
	algorithm = "AWS4-HMAC-SHA256"
	// timeLayout is that of X-Amz-Date, and dayLayout that of the day in a credential.
	timeLayout = "20060102T150405Z"
	dayLayout  = "20060102"
	// signatureBytes is the size of an HMAC-SHA256.
	signatureBytes = 32
	// maxExpires is AWS's limit for the lifetime of a presigned URL.
	maxExpires = 7 * 24 * time.Hour
	// maxSignedHeaders is several times what an SDK signs.
	maxSignedHeaders = 64

	dateName      = "X-Amz-Date"
	signatureName = "X-Amz-Signature"
	expiresName   = "X-Amz-Expires"
)

// signature is what a request claims about its signing. It has not been verified.
type signature struct {
	keyID   string
	region  string
	service string
	// headers are the names of the signed headers, in lower case and ascending order.
	headers  []string
	value    []byte
	signedAt time.Time
	// lifetime is how long after signedAt the signature is accepted.
	lifetime  time.Duration
	presigned bool
}

// signatureFields is a signature as text, from either form.
type signatureFields struct {
	credential string
	headers    string
	value      string
	date       string
}

// mismatch refuses a signature. Its text must not quote the request's credential, which may hold a misplaced secret.
func mismatch(format string, args ...any) *protocol.Error {
	return protocol.SignatureDoesNotMatch.Errorf(format, args...)
}

// parseSignature reads the signature in a request's headers or query.
func parseSignature(header http.Header, query url.Values) (*signature, *protocol.Error) {
	inHeader := header.Get("Authorization") != ""
	inQuery := query.Has(signatureName)

	switch {
	case inHeader && inQuery:
		return nil, mismatch("the request has both an Authorization header and %s; send only one", signatureName)
	case inHeader:
		return parseAuthorization(header)
	case inQuery:
		return parsePresigned(query)
	default:
		return nil, protocol.InvalidClientTokenID.Errorf("the request has no credentials; " +
			"sign it with Signature Version 4 and an access key, or send a JWT as the session token")
	}
}

// parseAuthorization reads "AWS4-HMAC-SHA256 Credential=..., SignedHeaders=..., Signature=...".
func parseAuthorization(header http.Header) (*signature, *protocol.Error) {
	scheme, rest, _ := strings.Cut(header.Get("Authorization"), " ")
	if scheme != algorithm {
		return nil, mismatch("the Authorization header must begin with %s; a JWT belongs in %s", algorithm, tokenName)
	}
	if len(header.Values("Authorization")) != 1 || len(header.Values(dateName)) != 1 {
		return nil, mismatch("the request must have one Authorization header and one %s header", dateName)
	}

	const parts = 3
	values := map[string]string{}
	for part := range strings.SplitSeq(rest, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if _, repeated := values[name]; repeated || len(values) == parts {
			return nil, mismatch("the Authorization header must have Credential, SignedHeaders and Signature once each")
		}
		values[name] = value
	}

	return newSignature(signatureFields{
		credential: values["Credential"],
		headers:    values["SignedHeaders"],
		value:      values["Signature"],
		date:       header.Get(dateName),
	})
}

// parsePresigned reads the signing parameters of a presigned URL.
func parsePresigned(query url.Values) (*signature, *protocol.Error) {
	required := []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-SignedHeaders", dateName, signatureName}
	for _, name := range required {
		if len(query[name]) != 1 {
			return nil, mismatch("a presigned URL must have the parameter %s once", name)
		}
	}
	if query.Get("X-Amz-Algorithm") != algorithm {
		return nil, mismatch("X-Amz-Algorithm must be %s", algorithm)
	}

	s, refusal := newSignature(signatureFields{
		credential: query.Get("X-Amz-Credential"),
		headers:    query.Get("X-Amz-SignedHeaders"),
		value:      query.Get(signatureName),
		date:       query.Get(dateName),
	})
	if refusal != nil {
		return nil, refusal
	}
	s.presigned = true
	if !query.Has(expiresName) {
		return s, nil
	}

	seconds, err := strconv.ParseInt(query.Get(expiresName), 10, 32)
	s.lifetime = time.Duration(seconds) * time.Second
	if err != nil || s.lifetime <= 0 || s.lifetime > maxExpires {
		return nil, mismatch("%s must be from 1 to %.0f seconds", expiresName, maxExpires.Seconds())
	}
	return s, nil
}

func newSignature(fields signatureFields) (*signature, *protocol.Error) {
	scope := strings.SplitN(fields.credential, "/", 5)
	if len(scope) != 5 || scope[4] != "aws4_request" {
		return nil, mismatch("the credential must have the form KEY/DAY/REGION/sqs/aws4_request")
	}

	signedAt, err := time.Parse(timeLayout, fields.date)
	if err != nil || len(fields.date) != len(timeLayout) {
		return nil, mismatch("%s must be a time in UTC of the form %s", dateName, timeLayout)
	}
	if scope[1] != signedAt.Format(dayLayout) {
		return nil, mismatch("the day in the credential must be that of %s", dateName)
	}

	value, err := hex.DecodeString(fields.value)
	if err != nil || len(value) != signatureBytes {
		return nil, mismatch("the signature must be %d hexadecimal digits", 2*signatureBytes)
	}

	headers := strings.SplitN(fields.headers, ";", maxSignedHeaders+1)
	if len(headers) > maxSignedHeaders || !isHeaderList(headers) {
		return nil, mismatch("SignedHeaders must list 1 to %d different names in lower case and ascending order",
			maxSignedHeaders)
	}

	return &signature{
		keyID:    scope[0],
		region:   scope[2],
		service:  scope[3],
		headers:  headers,
		value:    value,
		signedAt: signedAt,
		lifetime: clockTolerance,
	}, nil
}

// isHeaderList reports whether the names are in lower case, not empty and strictly ascending.
func isHeaderList(names []string) bool {
	previous := ""
	for _, name := range names {
		if name <= previous || name != strings.ToLower(name) {
			return false
		}
		previous = name
	}
	return true
}

// covers reports whether the header with that lower-case name is signed.
func (s *signature) covers(name string) bool { return slices.Contains(s.headers, name) }
