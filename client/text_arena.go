package client

import (
	"encoding/hex"
	"strings"
)

// maxTextArena limits the memory that one retained string keeps alive.
const maxTextArena = 1 << 10

// textArena allocates many short strings together. The zero value is ready.
type textArena struct{ chunk strings.Builder }

// keep returns a copy of text.
func (a *textArena) keep(text []byte) string {
	if len(text) == 0 {
		return ""
	}
	if a.chunk.Cap()-a.chunk.Len() < len(text) {
		size := max(len(text), min(2*a.chunk.Cap(), maxTextArena))
		a.chunk.Reset() // earlier strings keep the full chunk
		a.chunk.Grow(size)
	}

	start := a.chunk.Len()
	a.chunk.Write(text)
	return a.chunk.String()[start:]
}

// keepUUID returns the usual text of a UUID.
func (a *textArena) keepUUID(id [16]byte) string {
	text := [36]byte{8: '-', 13: '-', 18: '-', 23: '-'}
	hex.Encode(text[:], id[:4])
	hex.Encode(text[9:], id[4:6])
	hex.Encode(text[14:], id[6:8])
	hex.Encode(text[19:], id[8:10])
	hex.Encode(text[24:], id[10:])
	return a.keep(text[:])
}
