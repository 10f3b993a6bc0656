package protocol

import (
	"bytes"
	"net/http"
)

// Encoding is one of the two wire formats.
type Encoding int

const (
	// Query is form parameters in requests and XML in responses.
	Query Encoding = iota
	// JSON is AWS JSON 1.0.
	JSON
)

const targetHeader = "X-Amz-Target"

// EncodingOf returns the encoding of a request, which is also that of its response.
func EncodingOf(r *http.Request) Encoding {
	if r.Header[targetHeader] != nil {
		return JSON
	}
	return Query
}

// Decode reads a request. The result does not refer to body.
func (e Encoding) Decode(r *http.Request, body []byte) (Request, *Error) {
	if e == JSON {
		return decodeJSON(r.Header.Get(targetHeader), r.URL.Path, body)
	}
	return decodeQuery(r.URL.RawQuery, r.URL.Path, body)
}

// SetHeaders sets the headers of a response. refusal is nil if the action has succeeded.
func (e Encoding) SetHeaders(header http.Header, refusal *Error, requestID string) {
	header.Set("X-Amzn-Requestid", requestID)
	if e == Query {
		header.Set("Content-Type", "text/xml; charset=utf-8")
		return
	}

	header.Set("Content-Type", "application/x-amz-json-1.0")
	if refusal != nil {
		header.Set("X-Amzn-Query-Error", refusal.Code.Legacy+";"+refusal.Code.faultName())
	}
}

// WriteOutput appends the body of a successful response. It fails only if output does not point to an output.
func (e Encoding) WriteOutput(buffer *bytes.Buffer, action string, output any, requestID string) error {
	if e == JSON {
		return writeJSON(buffer, output)
	}
	return xmlWriter{buffer}.response(action, output, requestID)
}

// WriteError appends the body of an error response.
func (e Encoding) WriteError(buffer *bytes.Buffer, refusal *Error, requestID string) {
	if e == JSON {
		writeJSONError(buffer, refusal)
		return
	}
	xmlWriter{buffer}.errorResponse(refusal, requestID)
}
