package s3

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

const (
	// headBytes of an XML document hold its root element.
	headBytes = 1 << 10
	// maxDocumentBytes holds a listing of 1,000 of the longest names.
	maxDocumentBytes = 16 << 20
)

// strictTransport refuses the responses of a proxy or web server that the library would take for facts about the
// bucket: any status 404 for a missing object, and a web page for an object, an empty listing or a deletion.
type strictTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t strictTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	switch {
	case response.StatusCode == http.StatusNotFound && request.Method != http.MethodPut:
		err = requireElement(response, "Error")
	case response.StatusCode == http.StatusOK && request.URL.Query().Has("list-type"):
		err = requireElement(response, "List") // ListBucketResult, which some stores name otherwise
	case response.StatusCode == http.StatusOK && isWebPage(response) && request.Method != http.MethodPut:
		err = notS3(response)
	}
	if err != nil {
		_ = response.Body.Close()
		return nil, err
	}
	return response, nil
}

// requireElement looks for an element whose name has the prefix, and leaves the body to be read.
func requireElement(response *http.Response, prefix string) error {
	document := bufio.NewReader(io.LimitReader(response.Body, maxDocumentBytes))
	head, err := document.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !bytes.Contains(head, []byte("<"+prefix)) {
		return notS3(response)
	}

	response.Body = struct {
		io.Reader
		io.Closer
	}{document, response.Body}
	return nil
}

func isWebPage(response *http.Response) bool {
	return response.ContentLength != 0 && strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
}

func notS3(response *http.Response) error {
	return fmt.Errorf("status %d from a server that is not an S3 API", response.StatusCode)
}
