package distance

import "encoding/binary"

const (
	lengthSize = 4
	// These are message types of the frontend, from "Message Formats" in the PostgreSQL manual.
	execute, query = 'E', 'Q'
)

// scanner follows a client's messages, wherever reads cut them. The zero value expects the startup message.
type scanner struct {
	// started is set after the startup message, which alone has no type.
	started bool
	// header is the part of the next message's header that has arrived.
	header []byte
	// body is the number of bytes left in the current message.
	body int
}

// countStatements returns the number of statements whose header ends in data.
func (s *scanner) countStatements(data []byte) (statements int64) {
	for len(data) > 0 {
		if s.body > 0 {
			skipped := min(s.body, len(data))
			s.body -= skipped
			data = data[skipped:]
			continue
		}

		s.header = append(s.header, data[0])
		data = data[1:]
		if len(s.header) < s.headerSize() {
			continue
		}

		if s.started && (s.header[0] == execute || s.header[0] == query) {
			statements++
		}
		s.body = int(binary.BigEndian.Uint32(s.header[len(s.header)-lengthSize:])) - lengthSize
		s.header = s.header[:0]
		s.started = true
	}
	return statements
}

func (s *scanner) headerSize() int {
	if s.started {
		return 1 + lengthSize
	}
	return lengthSize
}
