// Package objectstore defines the store that holds tiered segment bodies.
package objectstore

import (
	"context"
	"errors"
	"io"
	"time"
)

// ErrNotFound means that the store works and does not have the object. A missing bucket is another error.
var ErrNotFound = errors.New("the object does not exist")

// ErrArchived means that an object exists, in a storage class that cannot be read.
var ErrArchived = errors.New("the object is archived; restore it, copy it to a storage class with immediate access, " +
	"and remove the rule that `waggle doctor` names")

// RetriedError is the last failure of a request that the store has already repeated. Another attempt should wait.
type RetriedError struct{ Err error }

func (e RetriedError) Error() string { return e.Err.Error() }

// Unwrap returns the failure.
func (e RetriedError) Unwrap() error { return e.Err }

// Store is one prefix of a bucket, or a directory. Names are relative to it, and separated by slashes. It is safe for
// concurrent use. Callers set deadlines. A store may repeat a request for a moment, and callers retry after that.
type Store interface {
	// Location names the bucket and prefix, without endpoint or credentials: "s3://bucket/prefix".
	Location() string
	// Put returns nil once the object is durable.
	Put(ctx context.Context, name string, body []byte) error
	// Get streams length bytes from offset. If the object ends earlier, even before offset, so does the stream, with
	// io.EOF. A broken transfer ends with another error.
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// List calls visit for each object below a folder, in no particular order, until it returns an error. The folder
	// is empty or ends with a slash.
	List(ctx context.Context, folder string, visit func(Info) error) error
	// Delete removes an object. It returns nil if there is none.
	Delete(ctx context.Context, name string) error
}

// Info describes a listed object.
type Info struct {
	// Name is relative to the store, and includes the folder.
	Name string
	// Size is in bytes.
	Size int64
	// Modified is the time of the upload, by the store's clock.
	Modified time.Time
}
