package protocol

import (
	"fmt"
	"net/http"
)

// Code is one of the errors of SQS.
type Code struct {
	// Name is the error's name in JSON.
	Name string
	// Legacy is its code in the Query encoding, and in the entries of a batch.
	Legacy string
	// Status is the HTTP status.
	Status int
}

// The errors of the service model.
var (
	BatchEntryIDsNotDistinct     = prefixed("BatchEntryIdsNotDistinct")
	BatchRequestTooLong          = prefixed("BatchRequestTooLong")
	EmptyBatchRequest            = prefixed("EmptyBatchRequest")
	InvalidBatchEntryID          = prefixed("InvalidBatchEntryId")
	MessageNotInflight           = prefixed("MessageNotInflight")
	TooManyEntriesInBatchRequest = prefixed("TooManyEntriesInBatchRequest")
	UnsupportedOperation         = prefixed("UnsupportedOperation")

	InvalidAttributeName   = plain("InvalidAttributeName", http.StatusBadRequest)
	InvalidAttributeValue  = plain("InvalidAttributeValue", http.StatusBadRequest)
	InvalidMessageContents = plain("InvalidMessageContents", http.StatusBadRequest)
	OverLimit              = plain("OverLimit", http.StatusForbidden)
	ReceiptHandleIsInvalid = plain("ReceiptHandleIsInvalid", http.StatusNotFound)

	QueueDoesNotExist = Code{"QueueDoesNotExist", legacyPrefix + "NonExistentQueue", http.StatusBadRequest}
	QueueNameExists   = Code{"QueueNameExists", "QueueAlreadyExists", http.StatusBadRequest}
)

// The errors that all AWS services have.
var (
	AccessDenied          = plain("AccessDenied", http.StatusForbidden)
	InternalFailure       = plain("InternalFailure", http.StatusInternalServerError)
	InvalidAction         = plain("InvalidAction", http.StatusBadRequest)
	InvalidClientTokenID  = plain("InvalidClientTokenId", http.StatusForbidden)
	InvalidParameterValue = plain("InvalidParameterValue", http.StatusBadRequest)
	MissingAction         = plain("MissingAction", http.StatusBadRequest)
	MissingParameter      = plain("MissingParameter", http.StatusBadRequest)
	RequestTimeout        = plain("RequestTimeout", http.StatusRequestTimeout)
	ServiceUnavailable    = plain("ServiceUnavailable", http.StatusServiceUnavailable)
	SignatureDoesNotMatch = plain("SignatureDoesNotMatch", http.StatusForbidden)
)

const legacyPrefix = "AWS.SimpleQueueService."

func prefixed(name string) Code { return Code{name, legacyPrefix + name, http.StatusBadRequest} }

func plain(name string, status int) Code { return Code{name, name, status} }

// Errorf returns an error with this code. Quote a client's text with %.80q, which also bounds its length.
func (c Code) Errorf(format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// SenderFault reports whether the request must change before it can succeed.
func (c Code) SenderFault() bool { return c.Status < http.StatusInternalServerError }

// faultName is SenderFault as both encodings spell it.
func (c Code) faultName() string {
	if c.SenderFault() {
		return "Sender"
	}
	return "Receiver"
}

// Error is a refusal or failure that is sent to the client.
type Error struct {
	// Code is what clients act on.
	Code Code
	// Message names the cause and the remedy.
	Message string
}

func (e *Error) Error() string { return e.Code.Name + ": " + e.Message }
