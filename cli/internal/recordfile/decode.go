package recordfile

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/htmlindex"

	"waggle/internal/lib/textfile"
)

const maxZstdWindow = 128 << 20

var unsupported = map[string]string{
	"PK\x03\x04":       "a ZIP archive or a spreadsheet workbook; extract it, or save the sheet as CSV",
	"\xd0\xcf\x11\xe0": "an Excel workbook; save the sheet as CSV",
	"\xfd7zXZ":         "xz-compressed; pipe it through xzcat",
	"PAR1\x15":         "a Parquet file; convert it to JSON Lines or CSV",
}

// decode returns the input decompressed and as UTF-8.
func decode(input io.Reader, label string) (io.Reader, error) {
	plain, err := decompress(bufio.NewReaderSize(&textfile.Sticky{R: input}, 1<<16))
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(&textfile.Sticky{R: plain})
	if head, _ := in.Peek(2); label == "" && len(head) == 2 && bytes.Count(head, []byte{0}) == 1 {
		if label = "utf-16le"; head[0] == 0 { // ASCII in UTF-16 without a byte order mark
			label = "utf-16be"
		}
	}
	if label == "" || textfile.HasPrefix(in, textfile.BOM) || textfile.HasPrefix(in, "\xff\xfe") {
		return textfile.NewReader(in), nil
	}
	encoding, err := htmlindex.Get(label)
	if err != nil {
		return nil, fmt.Errorf("unknown --encoding %q; use a name such as windows-1252, shift_jis or utf-16le", label)
	}
	if name, _ := htmlindex.Name(encoding); name == "utf-8" { // its decoder would replace invalid bytes silently
		return textfile.NewReader(in), nil
	}
	return textfile.NewReader(encoding.NewDecoder().Reader(in)), nil
}

func decompress(in *bufio.Reader) (io.Reader, error) {
	switch {
	case textfile.HasPrefix(in, "\x1f\x8b"):
		return gzip.NewReader(in)
	case textfile.HasPrefix(in, "\x28\xb5\x2f\xfd"):
		// With a concurrency of 1, the decoder starts no goroutine and needs no Close.
		return zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
	case textfile.HasPrefix(in, "BZh"):
		return bzip2.NewReader(in), nil
	}
	for magic, what := range unsupported {
		if textfile.HasPrefix(in, magic) {
			return nil, fmt.Errorf("the input is %s", what)
		}
	}
	return in, nil
}
