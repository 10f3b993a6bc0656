package kafka

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxRefusalsLogged bounds the different refusals that are logged within logEvery.
const maxRefusalsLogged = 32

// refusal is a request type and version that is not served, and the client that has sent it.
type refusal struct {
	key, version int16
	// clientID is untrusted, but valid UTF-8 and short.
	clientID string
}

// refuse returns the cause for closing a connection whose next request, of size bytes, is not served.
func (c *conn) refuse(key, version int16, size int) error {
	detail := fmt.Sprintf("version %d of request type %d (%s) is not supported", version, key, kmsg.NameForKey(key))
	if a, known := c.server.apis[key]; known {
		detail += fmt.Sprintf("; use versions %d to %d", a.min, a.max)
	}

	refused := &refusal{key: key, version: version, clientID: c.peekClientID(size)}
	return &closeError{reason: closedUnsupported, detail: detail, refused: refused}
}

// peekClientID returns the start of the next request's client ID, or as much of it as arrives. Every header version
// has it in the same place.
func (c *conn) peekClientID(size int) string {
	const idAt = fixedHeaderBytes + 2
	header, err := c.reader.Peek(min(idAt, size))
	if err != nil || len(header) < idAt {
		return ""
	}

	length := max(int(int16(binary.BigEndian.Uint16(header[fixedHeaderBytes:]))), 0)
	header, _ = c.reader.Peek(min(idAt+length, idAt+maxLogText, size)) // the connection closes in any case
	return logText(string(header[idAt:]))
}

// recentRefusals limits the log entries about refusals, so that a client that keeps retrying does not hide the others.
type recentRefusals struct {
	mu     sync.Mutex // guards the fields below
	since  time.Time
	logged map[refusal]bool
}

// admit reports whether to log the refusal now.
func (r *recentRefusals) admit(refused refusal, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if now.Sub(r.since) >= logEvery {
		r.since = now
		r.logged = map[refusal]bool{}
	}
	if r.logged[refused] || len(r.logged) >= maxRefusalsLogged {
		return false
	}
	r.logged[refused] = true
	return true
}
