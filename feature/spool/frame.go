package spool

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/google/uuid"
)

// Numbers are big-endian uint32 values, and checksums are CRC-32C.
//
//	file header:  "WGSPOOL\n", version, cluster ID, file ID, checksum, synced messages, checksum of that count
//	frame header: "WGFR", body length, number of the first message, message count, body checksum, checksum
//
// A frame header's checksum also covers the file ID, so that a payload cannot pass for a frame in a damaged file.
// The count of synced messages is rewritten after each fsync. It is a lower bound that tells lost data from a torn tail.
const (
	fileMagic       = "WGSPOOL\n"
	frameMagic      = "WGFR"
	formatVersion   = 1
	syncedOffset    = 48
	fileHeaderSize  = 56
	frameHeaderSize = 24
	maxFrameBytes   = 1 << 30
	maxFileMessages = 1 << 26
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

type fileHeader struct {
	cluster, id uuid.UUID
	synced      int
}

func (h fileHeader) encode() []byte {
	data := binary.BigEndian.AppendUint32([]byte(fileMagic), formatVersion)
	data = append(append(data, h.cluster[:]...), h.id[:]...)
	return append(binary.BigEndian.AppendUint32(data, checksum(data)), encodeSynced(h.synced)...)
}

func encodeSynced(messages int) []byte {
	data := binary.BigEndian.AppendUint32(nil, uint32(messages))
	return binary.BigEndian.AppendUint32(data, checksum(data))
}

func readFileHeader(from io.ReaderAt) (fileHeader, error) {
	data := make([]byte, fileHeaderSize)
	if _, err := from.ReadAt(data, 0); err != nil {
		return fileHeader{}, fmt.Errorf("read file header: %w", err)
	}
	switch version := binary.BigEndian.Uint32(data[8:]); {
	case string(data[:8]) == fileMagic && version > formatVersion:
		return fileHeader{}, fmt.Errorf("file has format version %d: replay it with a newer release", version)
	case checksum(data[:44]) != binary.BigEndian.Uint32(data[44:]):
		return fileHeader{}, errors.New("file header is damaged")
	}
	header := fileHeader{cluster: uuid.UUID(data[12:28]), id: uuid.UUID(data[28:44])}
	if synced := int(binary.BigEndian.Uint32(data[syncedOffset:])); bytes.Equal(data[syncedOffset:], encodeSynced(synced)) {
		header.synced = synced
	}
	return header, nil
}

type frame struct {
	first, count int
	// body is nil if it failed its checksum.
	body []byte
}

// finishFrame fills in the first frameHeaderSize bytes of data. The rest is the body.
func finishFrame(data []byte, file uuid.UUID, first, count int) {
	body := data[frameHeaderSize:]
	header := append(data[:0], frameMagic...)
	for _, field := range [...]uint32{uint32(len(body)), uint32(first), uint32(count), checksum(body)} {
		header = binary.BigEndian.AppendUint32(header, field)
	}
	binary.BigEndian.PutUint32(data[20:], headerChecksum(data, file))
}

func headerChecksum(header []byte, file uuid.UUID) uint32 {
	return crc32.Update(checksum(file[:]), castagnoli, header[:20])
}

// frameReader reads the frames in a range of a file, and continues after damage.
type frameReader struct {
	in          *bufio.Reader
	file        uuid.UUID
	offset, end int64
	// damaged is set if skipped bytes may have held acknowledged messages. A torn tail does not set it.
	damaged bool
}

func newFrameReader(from io.ReaderAt, file uuid.UUID, offset, end int64) *frameReader {
	return &frameReader{in: bufio.NewReaderSize(io.NewSectionReader(from, offset, end-offset), 64<<10), file: file, offset: offset, end: end}
}

// next returns io.EOF at the end of the range and at a torn tail: an incomplete frame, or nothing but zeros.
func (r *frameReader) next() (frame, error) {
	header, err := r.findHeader()
	if err != nil {
		return frame{}, err
	}
	field := func(at int) uint32 { return binary.BigEndian.Uint32(header[at:]) }
	size, sum, f := frameHeaderSize+int64(field(4)), field(16), frame{first: int(field(8)), count: int(field(12))}
	if size > r.end-r.offset {
		return frame{}, io.EOF
	}
	if size > maxFrameBytes || f.first+f.count > maxFileMessages {
		return frame{}, fmt.Errorf("frame at byte %d exceeds the format's limits", r.offset)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(r.in, data); err != nil {
		return frame{}, err
	}
	r.offset += size
	if f.body = data[frameHeaderSize:]; checksum(f.body) != sum {
		f.body, r.damaged = nil, true
	}
	return f, nil
}

func (r *frameReader) findHeader() ([]byte, error) {
	for start := r.offset; ; r.offset++ {
		header, err := r.in.Peek(frameHeaderSize)
		if err != nil {
			return nil, err
		}
		if bytes.HasPrefix(header, []byte(frameMagic)) && headerChecksum(header, r.file) == binary.BigEndian.Uint32(header[20:]) {
			r.damaged = r.damaged || r.offset > start
			return header, nil
		}
		r.damaged = r.damaged || slices.Max(header) != 0
		_, _ = r.in.Discard(1) // the byte is buffered
	}
}
