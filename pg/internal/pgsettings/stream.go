package pgsettings

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgproto3"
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

// preamble is the statements that start a transaction, encoded for both query protocols.
type preamble struct {
	statements       int32
	simple, extended []byte
}

func newPreamble(statements ...string) (*preamble, error) {
	p := &preamble{statements: int32(len(statements)), simple: []byte(strings.Join(statements, ";") + ";")}
	for _, sql := range statements {
		for _, message := range []pgproto3.FrontendMessage{&pgproto3.Parse{Query: sql}, &pgproto3.Bind{}, &pgproto3.Execute{}} {
			var err error
			if p.extended, err = message.Encode(p.extended); err != nil {
				return nil, fmt.Errorf("encode transaction settings: %w", err)
			}
		}
	}
	return p, nil
}

// prepend returns request with the preamble in the same implicit transaction, which a BEGIN in the request continues.
// It returns nil for a request that starts no statement.
func (p *preamble) prepend(request []byte) []byte {
	if len(request) < headerSize {
		return nil
	}
	switch request[0] {
	case msgParse, msgBind:
		return slices.Concat(p.extended, request)
	case msgQuery:
		joined := slices.Concat(request[:headerSize], p.simple, request[headerSize:])
		binary.BigEndian.PutUint32(joined[1:], binary.BigEndian.Uint32(request[1:])+uint32(len(p.simple)))
		return joined
	}
	return nil
}

// stream sits between a pgx frontend and its socket, and passes bytes through until it is given a preamble.
// A transaction gets the preamble only if the previous one's ReadyForQuery has been read, so a pipeline must hold one transaction.
type stream struct {
	r        io.Reader
	w        io.Writer
	preamble *preamble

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
	joined := s.preamble.prepend(request)
	if joined == nil {
		return s.w.Write(request)
	}
	s.pending.Store(s.preamble.statements)
	n, err := s.w.Write(joined)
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
