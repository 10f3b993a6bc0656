package produce

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// The codecs, as numbered in a batch's attributes.
const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

var errTooLarge = errors.New("the decompressed records are too large")

var (
	gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}
	lz4Readers  = sync.Pool{New: func() any { return lz4.NewReader(nil) }}
	zstdReaders = sync.Pool{New: newZstdReader}
)

func newZstdReader() any {
	reader, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(MaxPlainBytes))
	if err != nil {
		panic(err) // the options are constant
	}
	return reader
}

// decompress returns up to MaxPlainBytes, in the memory of buffer if that is large enough.
func decompress(codec int, packed, buffer []byte) ([]byte, error) {
	switch codec {
	case codecGzip:
		return gunzip(packed, buffer)
	case codecSnappy:
		return unsnappy(packed, buffer)
	case codecLZ4:
		return unlz4(packed, buffer)
	case codecZstd:
		return unzstd(packed, buffer)
	default:
		return nil, errors.New("unknown codec")
	}
}

func gunzip(packed, buffer []byte) ([]byte, error) {
	reader := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(reader)
	source := bytes.NewReader(packed)
	defer source.Reset(nil)

	if err := reader.Reset(source); err != nil {
		return nil, err
	}
	return readBounded(reader, buffer)
}

func unlz4(packed, buffer []byte) ([]byte, error) {
	reader := lz4Readers.Get().(*lz4.Reader)
	defer lz4Readers.Put(reader)
	defer reader.Reset(nil)

	reader.Reset(bytes.NewReader(packed))
	return readBounded(reader, buffer)
}

func readBounded(reader io.Reader, buffer []byte) ([]byte, error) {
	plain := bytes.NewBuffer(buffer[:0])
	n, err := plain.ReadFrom(io.LimitReader(reader, MaxPlainBytes+1))
	if n > MaxPlainBytes {
		return nil, errTooLarge
	}
	return plain.Bytes(), err
}

// unsnappy reads a plain block, or the xerial framing that Java clients use. Only the blocks state their lengths.
func unsnappy(packed, buffer []byte) ([]byte, error) {
	for size := min(4*len(packed), MaxPlainBytes); ; size = min(4*cap(buffer), MaxPlainBytes) {
		if cap(buffer) <= size {
			buffer = make([]byte, 0, max(size, 1))
		}

		plain, err := xerial.DecodeCapped(buffer, packed)
		if !errors.Is(err, xerial.ErrDstTooSmall) {
			return plain, err
		}
		if cap(buffer) >= MaxPlainBytes {
			return nil, errTooLarge
		}
	}
}

func unzstd(packed, buffer []byte) ([]byte, error) {
	reader := zstdReaders.Get().(*zstd.Decoder)
	defer zstdReaders.Put(reader)

	plain, err := reader.DecodeAll(packed, buffer[:0])
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) {
		return nil, errTooLarge
	}
	return plain, err
}
