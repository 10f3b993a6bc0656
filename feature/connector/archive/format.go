package archive

import (
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// compressor is what the writers of both formats have in common.
type compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// format is a kind of compression.
type format struct {
	suffix, contentType string
	// compressors are reused, because each allocates more than a small object holds.
	compressors sync.Pool
}

var (
	gzipFormat = &format{suffix: ".jsonl.gz", contentType: "application/gzip", compressors: sync.Pool{New: newGzip}}
	zstdFormat = &format{suffix: ".jsonl.zst", contentType: "application/zstd", compressors: sync.Pool{New: newZstd}}
)

func newGzip() any { return gzip.NewWriter(nil) }

func newZstd() any {
	writer, _ := zstd.NewWriter(nil, // these options are valid
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(256<<10), zstd.WithLowerEncoderMem(true))
	return writer
}

// formatOf returns the format that an object's name promises.
func formatOf(name string) *format {
	if strings.HasSuffix(name, zstdFormat.suffix) {
		return zstdFormat
	}
	return gzipFormat
}
