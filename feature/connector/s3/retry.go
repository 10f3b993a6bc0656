package s3

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectstore"
)

// Amazon S3 fails a small share of requests in normal operation, and asks its clients to repeat them.

const maxAttempts = 4

// retryPolicy waits for about half a second at most in all, which is well within the stall limit of direct writes.
var retryPolicy = retry.Policy{Initial: 50 * time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.5}

// send runs an idempotent request, and repeats it after a failure that may pass. If the failure lasts, isRetryable is
// true of the result.
func (b *bucket) send(ctx context.Context, request func() error) error {
	backoff := retryPolicy.Start()
	for attempt := 1; ; attempt++ {
		err := b.role.do(ctx, request)
		if !isRetryable(err) || attempt == maxAttempts {
			return err
		}
		if backoff.Wait(ctx) != nil {
			return err
		}
	}
}

// sendFailure is failure for an error of send.
func (b *bucket) sendFailure(op operation, err error, began time.Time) error {
	failure := b.failure(op, err, began)
	if isRetryable(err) {
		return objectstore.RetriedError{Err: failure}
	}
	return failure
}

// isRetryable reports whether the same request may succeed in a moment.
// A timeout or a refused connection does not count.
func isRetryable(err error) bool {
	response := minio.ToErrorResponse(err)
	switch response.StatusCode {
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout:
		return true
	}

	switch response.Code {
	case "RequestTimeout", "IncompleteBody", "BadDigest", "OperationAborted":
		return true
	default:
		return isThrottled(response) || isDropped(err)
	}
}

// isDropped reports whether the store has closed a connection without a response.
func isDropped(err error) bool {
	request, ok := errors.AsType[*url.Error](err)
	if !ok {
		return false
	}

	isClosed := errors.Is(err, io.EOF) || strings.HasPrefix(request.Err.Error(), "Connection closed by foreign host")
	return isClosed || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
