// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte order mark, UTF-16 or UTF-32.
// Input without a byte order mark passes through unchanged.
package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\xef\xbb\xbf"

// maxFileBytes limits ReadFile, which is for secrets, keys and certificates.
const maxFileBytes = 1 << 20

// The UTF-32LE mark begins with the UTF-16LE one, so it comes first.
var marks = []struct {
	bytes    string
	encoding encoding.Encoding
}{
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.ExpectBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.ExpectBOM)},
	{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM)},
	{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM)},
}

// HasPrefix reports whether the unread input begins with prefix. It waits for more input only while the input matches.
func HasPrefix(r *bufio.Reader, prefix string) bool {
	for i := range len(prefix) {
		if head, err := r.Peek(i + 1); err != nil || head[i] != prefix[i] {
			return false
		}
	}
	return true
}

// NewReader returns the input as UTF-8 without a byte order mark. It blocks until the first byte arrives.
func NewReader(r io.Reader) io.Reader {
	in := bufio.NewReader(&Sticky{R: r})
	for _, mark := range marks {
		if HasPrefix(in, mark.bytes) {
			return mark.encoding.NewDecoder().Reader(in)
		}
	}
	if HasPrefix(in, BOM) {
		_, _ = in.Discard(len(BOM))
	}
	return in
}

// Sticky repeats the first error of R. bufio.Reader.Peek consumes an error, and a terminal reports the end of input only once.
type Sticky struct {
	R   io.Reader
	err error
}

func (s *Sticky) Read(p []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.R.Read(p)
	}
	return n, s.err
}

// Decode is NewReader for text in memory. The result may share memory with data.
func Decode(data []byte) ([]byte, error) {
	for _, mark := range marks {
		if bytes.HasPrefix(data, []byte(mark.bytes)) {
			return mark.encoding.NewDecoder().Bytes(data)
		}
	}
	return bytes.TrimPrefix(data, []byte(BOM)), nil
}

// ReadFile reads and decodes a file of at most 1 MiB.
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than 1 MiB; check that it is the right file", path)
	}
	return Decode(data)
}
