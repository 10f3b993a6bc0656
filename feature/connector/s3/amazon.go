package s3

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"waggle/feature/connector"
)

// hostTransport sends requests to the right host of Amazon S3. The library replaces most endpoints at Amazon with a
// host from its own table of regions, which falls back to us-east-1, and it has no option to turn that off.
type hostTransport struct {
	next         http.RoundTripper
	host, region string
	credentials  *credentials.Credentials
}

// withAmazonHost returns next for an endpoint whose host the library does not take from that table.
func withAmazonHost(
	next http.RoundTripper, config *connector.Archive, endpoint url.URL, keys *credentials.Credentials,
) http.RoundTripper {
	isKept := s3utils.IsAmazonFIPSEndpoint(endpoint) || s3utils.IsAmazonPrivateLinkEndpoint(endpoint)
	if !s3utils.IsAmazonEndpoint(endpoint) || isKept || s3utils.IsS3ExpressBucket(config.Bucket) {
		return next
	}

	region := config.SigningRegion()
	host := amazonHost(endpoint.Hostname(), region)
	if !usesPathStyle(config, endpoint) {
		host = config.Bucket + "." + host
	}
	return &hostTransport{next: next, host: host, region: region, credentials: keys}
}

// amazonHost returns the region's host of the same kind as the endpoint's.
func amazonHost(endpoint, region string) string {
	switch {
	case strings.HasPrefix(endpoint, "s3-accelerate."):
		return endpoint
	case strings.HasPrefix(endpoint, "s3.dualstack."):
		return "s3.dualstack." + region + "." + connector.AWSDomain(region)
	default:
		return "s3." + region + "." + connector.AWSDomain(region)
	}
}

// RoundTrip implements http.RoundTripper. The signature covers the host, so a request that it moves is signed again.
func (t *hostTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Host == t.host {
		return t.next.RoundTrip(request)
	}

	keys, err := t.credentials.GetWithContext(&credentials.CredContext{Context: request.Context()})
	if err != nil {
		return nil, err // the body is in memory, and needs no closing
	}

	moved := request.Clone(request.Context())
	moved.URL.Host, moved.Host = t.host, t.host
	return t.next.RoundTrip(signer.SignV4(*moved, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, t.region))
}
