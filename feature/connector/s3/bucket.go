// Package s3 is the client of Amazon S3 and compatible stores, for archives and for tiered storage.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"waggle/feature/connector"
	"waggle/internal/lib/secreturl"
	"waggle/internal/storage/objectstore"
)

// maxIdleConnections covers the uploads that fit in a destination's memory.
const maxIdleConnections = 32

// Driver serves destinations of the type s3.
var Driver = connector.Driver{OpenBucket: open}

type bucket struct {
	config *connector.Destination
	client *minio.Core
	// role is nil with an access key. Every request must run in its method do.
	role *roleCache
	// sender is the transport of client.
	sender http.RoundTripper
	// transport reaches the store, and roleTransport the issuer of credentials.
	transport, roleTransport *http.Transport
	// lacksConditions is set once the store has refused an upload with If-None-Match, and taken it without.
	lacksConditions atomic.Bool
	// lacksMD5 is the same for Content-MD5.
	lacksMD5 atomic.Bool
}

func open(config *connector.Destination) (connector.Bucket, error) {
	opened, err := newBucket(config)
	if err != nil {
		return nil, err
	}
	return opened, nil
}

func newBucket(config *connector.Destination) (*bucket, error) {
	endpoint, err := url.Parse(cmp.Or(config.Endpoint, "https://s3.amazonaws.com"))
	if err != nil {
		return nil, errors.New("endpoint is not a URL")
	}

	b := &bucket{config: config, transport: newTransport(), roleTransport: newTransport()}
	b.transport.TLSClientConfig = config.TLS.Config()
	b.roleTransport.TLSClientConfig = config.TLS.TokenEndpointConfig()

	lookup := minio.BucketLookupDNS
	if usesPathStyle(&config.Archive, *endpoint) {
		lookup = minio.BucketLookupPath
	}

	keys, role := credentialsOf(&config.Archive, b.roleTransport)
	b.role = role
	b.sender = withAmazonHost(strictTransport{b.transport}, &config.Archive, *endpoint, keys)
	b.client, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds:        keys,
		Secure:       endpoint.Scheme == "https",
		Transport:    b.sender,
		Region:       config.SigningRegion(),
		BucketLookup: lookup,
		MaxRetries:   1, // the caller retries, without holding the object in memory
	})
	if err != nil {
		return nil, fmt.Errorf("check endpoint: %w", err)
	}

	b.client.SetS3EnableDualstack(false) // VPC endpoints and firewalls expect the ordinary host
	return b, nil
}

// newTransport uses HTTP/1.1, where a timeout closes a dead connection.
func newTransport() *http.Transport {
	return &http.Transport{
		Proxy:               secreturl.Proxy,
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     15 * time.Second, // Amazon S3 closes idle connections after 20 s
		TLSHandshakeTimeout: 10 * time.Second,
		DisableCompression:  true,
	}
}

func usesPathStyle(config *connector.Archive, endpoint url.URL) bool {
	if config.PathStyle != nil {
		return *config.PathStyle
	}
	return !s3utils.IsVirtualHostSupported(endpoint, config.Bucket)
}

// Put implements connector.Bucket.
func (b *bucket) Put(ctx context.Context, object connector.Object) error {
	began := time.Now()
	err := b.role.do(ctx, func() error { return b.upload(ctx, object) })
	if err == nil || errors.Is(err, connector.ErrObjectExists) {
		return err
	}

	failure := b.failure(archivePut, err, began)
	if response := minio.ToErrorResponse(err); isRefusal(response) {
		return &connector.RefusedError{Err: failure, TooLarge: isTooLarge(response)}
	}
	return failure
}

// upload sends Content-MD5 unless the store rejects it.
func (b *bucket) upload(ctx context.Context, object connector.Object) error {
	withMD5 := !b.lacksMD5.Load()
	err := b.putConditionally(ctx, object, withMD5)

	if withMD5 && isNotImplemented(minio.ToErrorResponse(err)) {
		err = b.putConditionally(ctx, object, false)
		if err == nil || errors.Is(err, connector.ErrObjectExists) {
			b.lacksMD5.Store(true)
		}
	}
	return err
}

// putConditionally uploads with the object's condition, and again without it if the store rejects that.
func (b *bucket) putConditionally(ctx context.Context, object connector.Object, withMD5 bool) error {
	conditional := object.KeepExisting || object.IfAbsent && !b.lacksConditions.Load()
	err := b.put(ctx, object, conditional, withMD5)

	response := minio.ToErrorResponse(err)
	exists := response.StatusCode == http.StatusPreconditionFailed || response.StatusCode == http.StatusNotModified
	switch {
	case !conditional:
	case exists && object.KeepExisting:
		return nil
	case exists:
		return connector.ErrObjectExists
	case mayRejectCondition(response):
		err = b.put(ctx, object, false, withMD5)
		if err == nil {
			b.lacksConditions.Store(true)
		}
	}
	return err
}

// isNotImplemented also recognizes the code with another status. Alibaba's store sends it with 400.
func isNotImplemented(response minio.ErrorResponse) bool {
	return response.StatusCode == http.StatusNotImplemented || response.Code == "NotImplemented"
}

// mayRejectCondition reports whether a store may have refused If-None-Match. Stores have no common code for that, so
// any status 400 counts unless it names another cause.
func mayRejectCondition(response minio.ErrorResponse) bool {
	if response.StatusCode == http.StatusBadRequest {
		return !isTooLarge(response) && !isTransient(response)
	}
	return isNotImplemented(response) || response.Code == "NoSuchKey"
}

// isTransient reports whether the same upload may succeed if it is sent again.
func isTransient(response minio.ErrorResponse) bool {
	switch response.Code {
	case "RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch":
		return true
	default:
		return rejectsCredentials(response) || isThrottled(response) || isFromKMS(response)
	}
}

// isThrottled also recognizes the codes that AWS sends with status 400.
func isThrottled(response minio.ErrorResponse) bool {
	switch response.Code {
	case "SlowDown", "RequestLimitExceeded", "TooManyRequestsException":
		return true
	default:
		return strings.Contains(response.Code, "Throttl") || response.StatusCode == http.StatusTooManyRequests
	}
}

// isFromKMS reports whether the key service of an encrypted bucket has refused.
func isFromKMS(response minio.ErrorResponse) bool {
	isDenied := response.Code == "AccessDenied" && strings.Contains(response.Message, "kms:")
	return isDenied || strings.HasPrefix(response.Code, "KMS.")
}

// isRefusal reports whether a response proves that nothing was stored. A proxy's timeout or a server error does not.
func isRefusal(response minio.ErrorResponse) bool {
	switch response.StatusCode {
	case http.StatusMovedPermanently, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden,
		http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge:
		return true
	default:
		return false
	}
}

// isTooLarge also recognizes the response of a proxy, which has no code.
func isTooLarge(response minio.ErrorResponse) bool {
	return response.Code == "EntityTooLarge" || response.StatusCode == http.StatusRequestEntityTooLarge
}

// put makes one request. The signature covers the SHA-256, but more stores check Content-MD5.
func (b *bucket) put(ctx context.Context, object connector.Object, conditional, withMD5 bool) error {
	options := minio.PutObjectOptions{
		ContentType:          object.ContentType,
		DisableContentSha256: true, // sign the body as a whole, because some stores lack chunked signatures
	}
	if conditional {
		options.SetMatchETagExcept("*")
	}
	if progress := objectstore.ProgressOf(ctx); progress != nil {
		options.Progress = progress
	}

	md5Text := ""
	if withMD5 {
		md5Sum := md5.Sum(object.Body)
		md5Text = base64.StdEncoding.EncodeToString(md5Sum[:])
	}

	sha256Sum := sha256.Sum256(object.Body)
	info, err := b.client.PutObject(ctx, b.config.Bucket, object.Name,
		bytes.NewReader(object.Body), int64(len(object.Body)), md5Text, hex.EncodeToString(sha256Sum[:]), options)
	if err == nil && info.ETag == "" {
		return errors.New("the response has no ETag, so nothing may have been stored; " +
			"check that endpoint is the store's S3 API")
	}
	return err
}

// Close implements connector.Bucket.
func (b *bucket) Close() {
	b.role.stop()
	b.transport.CloseIdleConnections()
	b.roleTransport.CloseIdleConnections()
}
