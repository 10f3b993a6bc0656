package web

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"waggle/feature/connector/inbound"
	"waggle/internal/domain/compact"
)

var errBodyEncoding = errors.New(inbound.UnsupportedEncoding)

// openBody returns a reader of the body, which decompresses it if it has gzip. limit bounds the compressed bytes. The
// caller bounds what it reads.
func (x *Exchange) openBody(limit int64) (_ io.Reader, compressed bool, err error) {
	if inbound.EncodingOf(x.R.Header) != inbound.Gzip {
		return x.R.Body, false, nil
	}

	sent := bufio.NewReader(http.MaxBytesReader(x.W, x.R.Body, limit))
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
func (x *Exchange) checkEncoding(data []byte) error {
	if inbound.EncodingOf(x.R.Header) != inbound.Unsupported {
		return nil
	}
	if len(data) == 0 || x.IsCompactPush() || json.Valid(data) {
		return nil
	}
	return errBodyEncoding
}

// IsCompactPush reports whether the request has the compact encoding. Any other content type means JSON.
func (x *Exchange) IsCompactPush() bool {
	mediaType, _, _ := strings.Cut(x.R.Header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), compact.PushMediaType)
}
