package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// minMaskedLength keeps a placeholder such as "x" from garbling a message.
const minMaskedLength = 4

// operation holds the words in which the errors of the kinds of request differ.
type operation struct {
	verb, permission string
	// ifSlow and ifFailing are the remedies for a timeout and for a server error.
	ifSlow, ifFailing string
}

var (
	archivePut = operation{
		verb: "upload to", permission: "s3:PutObject below the prefix",
		ifSlow: "check the store, raise timeoutMs or lower objectBytes", ifFailing: "the upload will be retried",
	}

	storePut = storeOperation("upload to", "s3:PutObject below the prefix")
	// Without s3:ListBucket, Amazon S3 reports a missing object as AccessDenied.
	storeGet    = storeOperation("read from", "s3:GetObject below the prefix and s3:ListBucket on the bucket")
	storeList   = storeOperation("list", "s3:ListBucket on the bucket")
	storeDelete = storeOperation("delete from", "s3:DeleteObject below the prefix")
)

func storeOperation(verb, permission string) operation {
	return operation{
		verb: verb, permission: permission,
		ifSlow: "check endpoint, the network and the store", ifFailing: "check its status and its log",
	}
}

// failure describes a failed request, without secrets.
func (b *bucket) failure(op operation, err error, began time.Time) error {
	return fmt.Errorf("%s bucket %s: %w", op.verb, b.config.Bucket, b.explain(op, err, time.Since(began)))
}

// mask removes the credentials from a text that the store has sent.
func (b *bucket) mask(text string) string {
	keys, _ := b.client.GetCreds() // neither provider fails
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if len(secret) >= minMaskedLength {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return text
}

// explain adds the remedy to the error of a request that took so long.
func (b *bucket) explain(op operation, err error, took time.Duration) error {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		// Stores quote the access key or the signed request in messages about credentials.
		message := fmt.Sprintf(" (%.200q)", b.mask(response.Message))
		if response.StatusCode == http.StatusForbidden || strings.Contains(response.Code, "Token") {
			message = ""
		}
		remedy := op.remedyFor(response)
		if b.role != nil && rejectsCredentials(response) {
			remedy = "the store rejects the role's credentials; check role, region and this host's clock"
			if _, failure := b.role.current(); failure != nil {
				remedy = failure.Error()
			}
		}
		return fmt.Errorf("status %d, %.60q%s: %s", response.StatusCode, response.Code, message, remedy)
	}

	request, ok := errors.AsType[*url.Error](err)
	switch {
	case errors.As(err, new(*roleError)):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response within %s: %s", took.Round(10*time.Millisecond), op.ifSlow)
	case !ok:
		return b.config.TLS.Explain(err)
	}

	if explained := b.config.TLS.Explain(request.Err); explained.Error() != request.Err.Error() {
		return explained
	}

	cause := request.Err
	if strings.HasPrefix(cause.Error(), "Connection closed by foreign host") { // the library's words for io.EOF
		cause = errors.New("the connection was closed without a response")
	}
	return fmt.Errorf("%w: check endpoint, region, pathStyle and that the store is running", cause)
}

func (op operation) remedyFor(response minio.ErrorResponse) string {
	if isTooLarge(response) {
		return "the object is too large for the store"
	}
	if isNotImplemented(response) {
		return "check that endpoint is the store's S3 API, and that it takes uploads with Signature Version 4"
	}

	if isFromKMS(response) && !isThrottled(response) {
		return "check that the bucket's KMS key is enabled, and allows kms:GenerateDataKey and kms:Decrypt"
	}

	switch response.Code {
	case "AllAccessDisabled", "AccountProblem", "InvalidPayer", "NotSignedUp":
		return "the bucket or its account is disabled; contact the store's provider"
	case "ConditionalRequestConflict", "OperationAborted":
		return "another request was changing the object; " + op.ifFailing
	case "RequestTimeout", "IncompleteBody":
		return "the store did not receive the whole request; " + op.ifSlow
	case "NoSuchBucket":
		return "create the bucket, or correct bucket and pathStyle"
	case "InvalidAccessKeyId":
		return "the store does not know the access key; correct accessKeyId"
	case "SignatureDoesNotMatch":
		return "correct secretAccessKey, and check that no proxy changes the request"
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
		return "renew sessionToken, or use role"
	case "AccessDenied":
		return "check that the bucket exists, and that the credentials have " + op.permission
	case "RequestTimeTooSkewed":
		return "correct this host's clock"
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException",
		"TemporaryRedirect", "Redirect":
		return "set region to the bucket's region"
	case "BadDigest", "XAmzContentSHA256Mismatch":
		return "the object was damaged on its way, and will be sent again"
	}

	if response.StatusCode >= http.StatusInternalServerError || isThrottled(response) {
		return "the store is failing or overloaded; " + op.ifFailing
	}
	return "check endpoint, region and pathStyle"
}
