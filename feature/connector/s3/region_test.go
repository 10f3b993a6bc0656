package s3

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

var errRecorded = errors.New("recorded")

// recorder keeps a request, and sends nothing.
type recorder struct{ request *http.Request }

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	r.request = request
	return nil, errRecorded
}

// record takes over the requests of a transport, which can then dial nothing.
func record(transport *http.Transport) *recorder {
	r := &recorder{}
	transport.Proxy = nil
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("this test must not dial")
	}
	transport.RegisterProtocol("https", r)
	return r
}

// recordUpload returns the first request of an upload to the store, and that to the issuer of credentials.
func recordUpload(t *testing.T, keys string) (upload, login *http.Request) {
	b := openBucket(t, "type: s3, "+keys)
	store, issuer := record(b.transport), record(b.roleTransport)

	err := b.Put(t.Context(), connector.Object{Name: "a", Body: []byte("body"), IfAbsent: true})
	require.ErrorContains(t, err, errRecorded.Error())
	return store.request, issuer.request
}

// signatureByAWS returns the Authorization header that the AWS SDK computes for a request.
func signatureByAWS(t *testing.T, request *http.Request, region string) string {
	at, err := time.Parse("20060102T150405Z", request.Header.Get("X-Amz-Date"))
	require.NoError(t, err)

	unsigned := request.Clone(t.Context())
	unsigned.ContentLength = 0 // optional in a signature
	unsigned.Header.Del("Authorization")

	keys := aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy", SessionToken: "session"}
	hash := request.Header.Get("X-Amz-Content-Sha256")
	require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), keys, unsigned, hash, "s3", region, at))
	return unsigned.Header.Get("Authorization")
}

func TestEveryRegionHasTheHostsOfItsPartition(t *testing.T) {
	t.Parallel()
	token := writeFile(t, "token")
	for region, domain := range map[string]string{
		"us-east-1":       "amazonaws.com",
		"eu-west-1":       "amazonaws.com",
		"eu-future-9":     "amazonaws.com",
		"us-gov-future-9": "amazonaws.com",
		"cn-north-1":      "amazonaws.com.cn",
		"cn-future-9":     "amazonaws.com.cn",
		"eusc-de-east-1":  "amazonaws.eu",
		"us-iso-east-9":   "c2s.ic.gov",
		"us-isob-west-1":  "sc2s.sgov.gov",
		"eu-isoe-west-1":  "cloud.adc-e.uk",
		"us-isof-south-1": "csp.hci.ic.gov",
	} {
		keys := "bucket: archive, region: " + region
		upload, _ := recordUpload(t, keys+", accessKeyId: dummy, secretAccessKey: dummy")
		assert.Equal(t, "https://archive.s3."+region+"."+domain+"/a", upload.URL.String())

		_, login := recordUpload(t, keys+", role: {type: web-identity, arn: dummy, tokenFile: "+token+"}")
		assert.Equal(t, "sts."+region+"."+domain, login.URL.Host)
	}
}

func TestAnUploadIsSignedForTheHostThatItsKeysName(t *testing.T) {
	t.Parallel()
	const region = "eu-future-9"
	const host, named = "s3." + region + ".amazonaws.com", "bucket: archive, region: " + region
	const link = "bucket.vpce-1a2b.s3." + region + ".vpce.amazonaws.com"

	for _, c := range []struct{ keys, url string }{
		{named, "archive." + host + "/a"},
		{named + ", pathStyle: true", host + "/archive/a"},
		{"bucket: with.dots, region: " + region, host + "/with.dots/a"},
		{named + ", endpoint: 'https://s3.amazonaws.com'", "archive." + host + "/a"},
		{named + ", endpoint: 'https://s3.us-east-1.amazonaws.com'", "archive." + host + "/a"},
		{named + ", endpoint: 'https://s3-accelerate.amazonaws.com'", "archive.s3-accelerate.amazonaws.com/a"},
		{named + ", endpoint: 'https://store.test'", "store.test/archive/a"},
		{"bucket: archive, endpoint: 'https://" + host + "'", "archive." + host + "/a"},
		{"bucket: archive, endpoint: 'https://" + link + "'", "archive." + link + "/a"},
		{
			"bucket: archive, endpoint: 'https://s3.dualstack." + region + ".amazonaws.com'",
			"archive.s3.dualstack." + region + ".amazonaws.com/a",
		},
		{
			"bucket: archive, endpoint: 'https://s3-fips." + region + ".amazonaws.com'",
			"archive.s3-fips." + region + ".amazonaws.com/a",
		},
	} {
		upload, _ := recordUpload(t, c.keys+", accessKeyId: dummy, secretAccessKey: dummy, sessionToken: session")
		assert.Equal(t, "https://"+c.url, upload.URL.String(), c.keys)
		assert.Equal(t, upload.URL.Host, upload.Host, c.keys)
		assert.Equal(t, "*", upload.Header.Get("If-None-Match"), c.keys)

		signature := strings.ReplaceAll(upload.Header.Get("Authorization"), " ", "")
		assert.Equal(t, strings.ReplaceAll(signatureByAWS(t, upload, region), " ", ""), signature, c.keys)
	}
}

func TestAStoreThatIsHostedAtAmazonKeepsTheDefaultRegion(t *testing.T) {
	t.Parallel()
	const endpoint = "https://store.eu-west-1.elb.amazonaws.com"
	upload, _ := recordUpload(t, "bucket: archive, accessKeyId: dummy, secretAccessKey: dummy, endpoint: "+endpoint)
	require.Equal(t, endpoint+"/archive/a", upload.URL.String())
	require.Contains(t, upload.Header.Get("Authorization"), "/us-east-1/s3/")
}
