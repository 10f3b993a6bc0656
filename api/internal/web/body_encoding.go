package api

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"waggle/feature/connector/inbound"
)

var errBodyEncoding = errors.New(inbound.UnsupportedEncoding)

// openBody returns a reader of the body, which decompresses it if it has gzip. limit bounds the compressed bytes. The
// caller bounds what it reads.
func (x *exchange) openBody(limit int64) (_ io.Reader, compressed bool, err error) {
	if inbound.EncodingOf(x.r.Header) != inbound.Gzip {
		return x.r.Body, false, nil
	}

	sent := bufio.NewReader(http.MaxBytesReader(x.w, x.r.Body, limit))
	start, err := sent.Peek(len(inbound.GzipMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	if string(start) != inbound.GzipMagic {
		return sent, false, nil
	}

	inflated, err := gzip.NewReader(sent)
	if isTooLarge(err) {
		return nil, false, errBodyTooLarge
	}
	return inflated, true, err
}

func isTooLarge(err error) bool {
	_, found := errors.AsType[*http.MaxBytesError](err)
	return found
}

// checkEncoding refuses a body that has an unsupported Content-Encoding, unless the body shows that it is not encoded.
func (x *exchange) checkEncoding(data []byte) error {
	if inbound.EncodingOf(x.r.Header) != inbound.Unsupported {
		return nil
	}
	if len(data) == 0 || x.isCompactPush() || json.Valid(data) {
		return nil
	}
	return errBodyEncoding
}
