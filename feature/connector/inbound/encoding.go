package inbound

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strings"
)

// GzipMagic begins all gzip data, and no JSON text.
const GzipMagic = "\x1f\x8b"

// UnsupportedEncoding explains a refusal with status 415.
const UnsupportedEncoding = "the Content-Encoding is not supported; send the body uncompressed or with gzip"

// Encoding is what a Content-Encoding header declares.
//
// Releases before 0.4.0 ignored the header, and so accepted plain JSON with any value of it. To keep that working, a
// body is decompressed only if it begins with GzipMagic, and refused for another encoding only if it is not JSON.
type Encoding int

const (
	// Identity is a body that is not compressed.
	Identity Encoding = iota
	// Gzip is a body that was compressed once, with gzip.
	Gzip
	// Unsupported is any other encoding, or a series of encodings.
	Unsupported
)

// EncodingOf returns the encoding that a request declares.
func EncodingOf(header http.Header) Encoding {
	encoding := Identity
	for _, line := range header["Content-Encoding"] {
		for name := range strings.SplitSeq(line, ",") {
			switch name = strings.ToLower(strings.TrimSpace(name)); {
			case name == "" || name == "identity":
			case encoding == Identity && (name == "gzip" || name == "x-gzip"):
				encoding = Gzip
			default:
				return Unsupported
			}
		}
	}
	return encoding
}

// IsCompressed reports whether the body is to be passed to Inflate.
func (r Request) IsCompressed() bool {
	return EncodingOf(r.Header) == Gzip && bytes.HasPrefix(r.Body, []byte(GzipMagic))
}

// Inflate returns the decompressed body. Its errors are those of Lease.Read.
func (r Request) Inflate(limit int64) ([]byte, error) {
	inflated, err := gzip.NewReader(bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	return r.Lease.Read(inflated, limit)
}
