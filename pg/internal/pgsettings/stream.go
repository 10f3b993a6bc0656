package pgsettings

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"sync/atomic"
)

// Message types, from "Message Formats" in the PostgreSQL manual.
const (
	msgQuery = 'Q'
	msgParse = 'P'
	msgBind  = 'B'

	msgParseComplete   = '1'
	msgBindComplete    = '2'
	msgRowDescription  = 'T'
	msgDataRow         = 'D'
	msgCommandComplete = 'C'
	msgErrorResponse   = 'E'
	msgReadyForQuery   = 'Z'
)

const (
	// A message starts with its type and a length that includes itself but not the type.
	lengthSize = 4
	headerSize = 1 + lengthSize
	statusIdle = 'I'
)

// maxCopied is the size of the largest request that is copied to share a write with its preamble.
const maxCopied = 32 << 10

// stream sits between a pgx frontend and its socket, and passes bytes through until it is given a preamble.
// A transaction gets the preamble only if the previous one's ReadyForQuery has been read, so a pipeline must hold one transaction.
type stream struct {
	r        io.Reader
	w        io.Writer
	preamble *preamble
	joined   []byte // reused for a preamble and its request

	idle    atomic.Bool  // the next request starts a transaction
	pending atomic.Int32 // preamble statements that have not completed

	responses *bufio.Reader // nil until the first preamble
	remaining int           // unread bytes of the current message
	hidden    bool          // the current message responds to the preamble
}

// use replaces the preamble; nil removes it. The connection must be idle.
func (s *stream) use(p *preamble) {
	if s.responses == nil {
		s.responses = bufio.NewReader(s.r)
	}
	s.preamble = p
	s.idle.Store(true)
}

// Write sends whole messages, after the preamble if they start a transaction.
func (s *stream) Write(request []byte) (int, error) {
	if s.preamble == nil || !s.idle.Swap(false) {
		return s.w.Write(request)
	}
	head, rest, hidden := s.preamble.prepend(request)
	if head == nil {
		return s.w.Write(request)
	}
	s.pending.Store(hidden)

	if len(rest) > maxCopied {
		if _, err := s.w.Write(head); err != nil {
			return 0, err
		}
		return s.w.Write(rest)
	}

	s.joined = append(append(s.joined[:0], head...), rest...)
	n, err := s.w.Write(s.joined)
	return min(n, len(request)), err // pgx takes zero to mean that nothing was sent
}

// Read returns the server's messages without the preamble's results. It can resume after a timeout.
func (s *stream) Read(into []byte) (int, error) {
	if s.responses == nil {
		return s.r.Read(into)
	}
	for s.remaining == 0 || s.hidden {
		n, err := s.responses.Discard(s.remaining)
		s.remaining -= n
		if err != nil {
			return 0, err
		}
		if err := s.nextMessage(); err != nil {
			return 0, err
		}
	}
	n, err := s.responses.Read(into[:min(len(into), s.remaining)])
	s.remaining -= n
	return n, err
}

// nextMessage classifies the next message without consuming it.
func (s *stream) nextMessage() error {
	header, err := s.responses.Peek(headerSize)
	if err != nil {
		return err
	}
	size := int32(binary.BigEndian.Uint32(header[1:])) + 1
	if size < headerSize {
		return fmt.Errorf("invalid message length %d from the database", size-1)
	}
	s.hidden = false
	switch header[0] {
	case msgParseComplete, msgBindComplete, msgRowDescription, msgDataRow:
		s.hidden = s.pending.Load() > 0
	case msgCommandComplete:
		if s.hidden = s.pending.Load() > 0; s.hidden {
			s.pending.Add(-1)
		}
	case msgErrorResponse: // the server skips the rest of the request, so the error is the caller's too
		s.pending.Store(0)
	case msgReadyForQuery:
		message, err := s.responses.Peek(headerSize + 1)
		if err != nil {
			return err
		}
		s.idle.Store(message[headerSize] == statusIdle)
	}
	s.remaining = int(size)
	return nil
}
