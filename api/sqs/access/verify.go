package access

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"waggle/api/sqs/protocol"
)

const (
	service = "sqs"
	// clockTolerance is how far a client's clock may be from the broker's.
	clockTolerance = 15 * time.Minute
)

// verify checks that the signature is current, covers everything that matters, and was made with the secret.
func (s *signature) verify(r *http.Request, body []byte, secret string, now time.Time) *protocol.Error {
	if s.service != service {
		return mismatch("the request is signed for the service %.40q; sign it for sqs", s.service)
	}
	if refusal := s.checkTime(now); refusal != nil {
		return refusal
	}
	if refusal := s.checkCoverage(r); refusal != nil {
		return refusal
	}

	digest := sha256.Sum256(body)
	bodyHash := hex.EncodeToString(digest[:])
	if declared := r.Header.Get("X-Amz-Content-Sha256"); declared != "" && declared != bodyHash {
		return mismatch("X-Amz-Content-Sha256 must be the SHA-256 of the body; turn on payload signing")
	}

	signed, refusal := s.signedPart(r, len(body))
	if refusal != nil {
		return refusal
	}
	expected, err := s.sign(r.Context(), signed, bodyHash, secret)
	if err != nil {
		return protocol.InternalFailure.Errorf("cannot compute the signature: %v", err)
	}

	if !hmac.Equal(expected, s.value) {
		return mismatch("the signature does not match; check the secret of the key %q, that the body is signed, "+
			"and that proxies preserve the path and the Host header, which arrived as %.80q", s.keyID, r.Host)
	}
	return nil
}

func (s *signature) checkTime(now time.Time) *protocol.Error {
	const format = "%s: it was made at %s and the broker's time is %s; check both clocks, and sign the request again"
	signedAt, current := s.signedAt.Format(timeLayout), now.UTC().Format(timeLayout)

	// These are the words with which AWS begins the two messages.
	if now.After(s.signedAt.Add(s.lifetime)) {
		return mismatch(format, "Signature expired", signedAt, current)
	}
	if now.Before(s.signedAt.Add(-clockTolerance)) {
		return mismatch(format, "Signature not yet current", signedAt, current)
	}
	return nil
}

// checkCoverage refuses a signature that would also fit another host, action or time.
func (s *signature) checkCoverage(r *http.Request) *protocol.Error {
	required := []string{"host"}
	if !s.presigned {
		required = append(required, "x-amz-date")
	}
	if len(r.Header.Values("X-Amz-Target")) > 0 {
		required = append(required, "x-amz-target")
	}

	for _, name := range required {
		if !s.covers(name) {
			return mismatch("the header %s must be signed; add it to SignedHeaders", name)
		}
	}
	return nil
}

// signedPart returns a copy of the request without its body, its signature and the headers that are not signed.
func (s *signature) signedPart(r *http.Request, bodyBytes int) (*http.Request, *protocol.Error) {
	query := r.URL.Query()
	query.Del(signatureName)

	// Without a scheme, the signer leaves a default port in the host.
	address := &url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: query.Encode()}
	signed := &http.Request{Method: r.Method, Host: r.Host, URL: address, Header: http.Header{}}

	for _, name := range s.headers {
		switch {
		case name == "host", name == "x-amz-date" && !s.presigned:
			// The signer adds these.
		case name == "content-length" && bodyBytes == 0:
			return nil, mismatch("the header content-length cannot be signed without a body; leave it unsigned")
		case name == "content-length":
			signed.ContentLength = int64(bodyBytes)
		case name == "transfer-encoding" && len(r.TransferEncoding) > 0:
			signed.Header[name] = r.TransferEncoding
		case len(r.Header.Values(name)) == 0:
			return nil, mismatch("the signed header %.80q is missing; check that proxies preserve it", name)
		default:
			signed.Header[name] = r.Header.Values(name)
		}
	}
	return signed, nil
}

// sign returns the signature that the secret gives to the result of signedPart.
func (s *signature) sign(ctx context.Context, signed *http.Request, bodyHash, secret string) ([]byte, error) {
	credentials := aws.Credentials{AccessKeyID: s.keyID, SecretAccessKey: secret}
	signer := v4.NewSigner(func(options *v4.SignerOptions) { options.DisableHeaderHoisting = true })

	var text string
	var err error
	if s.presigned {
		text, _, err = signer.PresignHTTP(ctx, credentials, signed, bodyHash, s.service, s.region, s.signedAt)
	} else {
		err = signer.SignHTTP(ctx, credentials, signed, bodyHash, s.service, s.region, s.signedAt)
		text = signed.Header.Get("Authorization")
	}
	if err != nil {
		return nil, err
	}

	// Both the URL and the header end in "Signature=HEX".
	return hex.DecodeString(text[strings.LastIndexByte(text, '=')+1:])
}
