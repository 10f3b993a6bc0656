package s3

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// settingTimeout bounds the request for one setting of a bucket.
const settingTimeout = 5 * time.Second

var errUnsupported = errors.New("the store does not support this request")

// readSetting decodes a subresource of the bucket, and leaves the document unchanged if the bucket has none. The
// library's own call would keep only the last transition of each lifecycle rule.
func (b *bucket) readSetting(ctx context.Context, name, permission string, document any) error {
	ctx, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()

	began := time.Now()
	err := b.send(ctx, func() error { return b.getSetting(ctx, name, document) })
	switch response := minio.ToErrorResponse(err); {
	case err == nil, response.Code == "NoSuchLifecycleConfiguration", response.Code == "NoSuchLifecycle":
		return nil
	case isNotImplemented(response), response.StatusCode == http.StatusMethodNotAllowed:
		err = errUnsupported
	}
	return b.failure(storeOperation("cannot read the "+name+" configuration of", permission), err, began)
}

func (b *bucket) getSetting(ctx context.Context, name string, document any) error {
	address := b.client.EndpointURL()
	address.Path = "/"
	address.RawQuery = name + "="
	if usesPathStyle(&b.config.Archive, *address) {
		address.Path += b.config.Bucket + "/"
	} else {
		address.Host = b.config.Bucket + "." + address.Host
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return err
	}
	keys, err := b.client.GetCreds()
	if err != nil {
		return err
	}
	request.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(nil)))
	signed := signer.SignV4(
		*request, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, b.config.SigningRegion(),
	)

	response, err := b.sender.RoundTrip(signed)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	decoder := xml.NewDecoder(io.LimitReader(response.Body, maxDocumentBytes))
	if response.StatusCode != http.StatusOK {
		refusal := minio.ErrorResponse{StatusCode: response.StatusCode}
		_ = decoder.Decode(&refusal) // a proxy sends only a status
		return refusal
	}
	if err := decoder.Decode(document); err != nil {
		return fmt.Errorf("unexpected response: %.200q", err.Error())
	}
	return nil
}
