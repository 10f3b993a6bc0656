package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"waggle/feature/connector"
	"waggle/internal/storage/objectstore"
)

// segmentsType is the content type of the store's objects. SeaweedFS compresses parts of an application/octet-stream
// that look like text, and inflates them for every read, although brokers compress segments themselves.
const segmentsType = "application/x-waggle-segments"

var errRangeIgnored = errors.New("the response does not hold the requested range; " +
	"check that the store and any proxy support the Range header")

// store is one prefix of a bucket, for tiered storage.
type store struct {
	bucket *bucket
	// prefix is empty or ends with a slash.
	prefix string
}

// OpenStore returns the store below a destination's prefix. It makes no request. Its idle connections close by
// themselves.
func OpenStore(config *connector.Destination) (objectstore.Store, error) {
	opened, err := newBucket(config)
	if err != nil {
		return nil, err
	}

	prefix := strings.TrimSuffix(config.Prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return &store{bucket: opened, prefix: prefix}, nil
}

// Location implements objectstore.Store.
func (s *store) Location() string {
	return strings.TrimSuffix("s3://"+s.bucket.config.Bucket+"/"+s.prefix, "/")
}

// Put implements objectstore.Store.
func (s *store) Put(ctx context.Context, name string, body []byte) error {
	began := time.Now()
	object := connector.Object{Name: s.prefix + name, ContentType: segmentsType, Body: body}
	if err := s.bucket.send(ctx, func() error { return s.bucket.upload(ctx, object) }); err != nil {
		return s.bucket.sendFailure(storePut, err, began)
	}
	return nil
}

// Get implements objectstore.Store.
func (s *store) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	began := time.Now()
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+max(length, 1)-1))

	var body io.ReadCloser
	var info minio.ObjectInfo
	var header http.Header
	err := s.bucket.send(ctx, func() (err error) {
		body, info, header, err = s.bucket.client.GetObject(ctx, s.bucket.config.Bucket, s.prefix+name, options)
		return err
	})
	switch response := minio.ToErrorResponse(err); {
	case response.Code == minio.NoSuchKey:
		return nil, objectstore.ErrNotFound
	case response.Code == "InvalidObjectState":
		return nil, objectstore.ErrArchived
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return http.NoBody, nil
	case err != nil:
		return nil, s.bucket.sendFailure(storeGet, err, began)
	}

	size, err := sizeOfRange(header.Get("Content-Range"), info.Size, offset, length)
	if err != nil {
		_ = body.Close()
		return nil, s.bucket.failure(storeGet, err, began)
	}
	return &exactBody{ReadCloser: body, remaining: size}, nil
}

// List implements objectstore.Store.
func (s *store) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	began := time.Now()
	options := minio.ListObjectsOptions{Prefix: s.prefix + folder, Recursive: true, FetchOwner: new(false)}
	var visitErr error
	list := func() error {
		for listed := range s.bucket.client.ListObjectsIter(ctx, s.bucket.config.Bucket, options) {
			if listed.Err != nil {
				return listed.Err
			}
			options.StartAfter = listed.Key // the next attempt continues here
			name, isBelow := strings.CutPrefix(listed.Key, options.Prefix)
			if !isBelow || strings.HasSuffix(listed.Key, "/") {
				continue // some stores list their folders
			}

			visitErr = visit(objectstore.Info{Name: folder + name, Size: listed.Size, Modified: listed.LastModified})
			if visitErr != nil {
				break
			}
		}
		return nil
	}

	// A listing takes many requests, so it gets new attempts whenever it has advanced.
	for {
		from := options.StartAfter
		err := s.bucket.send(ctx, list)
		if err == nil {
			break
		}
		if !isRetryable(err) || options.StartAfter <= from {
			return s.bucket.sendFailure(storeList, err, began)
		}
	}
	if visitErr != nil {
		return visitErr
	}
	return ctx.Err() // the library ends a cancelled listing as if it were complete
}

// Delete implements objectstore.Store.
func (s *store) Delete(ctx context.Context, name string) error {
	began := time.Now()
	err := s.bucket.send(ctx, func() error {
		return s.bucket.client.RemoveObject(ctx, s.bucket.config.Bucket, s.prefix+name, minio.RemoveObjectOptions{})
	})
	if err != nil && minio.ToErrorResponse(err).Code != minio.NoSuchKey { // Google Cloud Storage reports that
		return s.bucket.sendFailure(storeDelete, err, began)
	}
	return nil
}

// sizeOfRange returns how many of the requested bytes a response holds. It is less than length only at the object's
// end. contentLength is negative if it is unknown.
func sizeOfRange(contentRange string, contentLength, offset, length int64) (int64, error) {
	if contentRange == "" { // the whole object
		if contentLength == 0 || offset == 0 && contentLength > 0 {
			return min(contentLength, length), nil
		}
		return 0, errRangeIgnored
	}

	var first, last, total int64
	_, err := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &total)
	if err != nil || first != offset || total < offset || last+1 < min(offset+length, total) {
		return 0, errRangeIgnored
	}
	return min(length, total-offset), nil
}

// exactBody ends after a known number of bytes. An earlier end is a broken transfer, and not a short object.
type exactBody struct {
	io.ReadCloser
	remaining int64
}

// Read implements io.Reader.
func (b *exactBody) Read(buffer []byte) (int, error) {
	if b.remaining <= 0 {
		return 0, io.EOF
	}

	n, err := b.ReadCloser.Read(buffer[:min(int64(len(buffer)), b.remaining)])
	b.remaining -= int64(n)
	if errors.Is(err, io.EOF) && b.remaining > 0 {
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}
