// Package poison overwrites pooled buffers in race builds, so that a use after release fails a test every time.
package poison

// Bytes overwrites buffer up to its length. It does nothing without the race detector.
func Bytes(buffer []byte) {
	if !enabled || len(buffer) == 0 {
		return
	}

	// The race detector checks a copy much faster than single writes.
	buffer[0] = 0xDB
	for done := 1; done < len(buffer); done *= 2 {
		copy(buffer[done:], buffer[:done])
	}
}
