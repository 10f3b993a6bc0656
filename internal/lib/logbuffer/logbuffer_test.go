package logbuffer

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func notice(lines int) []byte { return fmt.Appendf(nil, "dropped %d\n", lines) }

// reader stands for the other end of a pipe.
type reader struct {
	strings.Builder
	// resumed, if not nil, holds writes until it is closed.
	resumed chan struct{}
	// room, if not negative, is the number of bytes after which writes fail.
	room int
}

func (r *reader) Write(data []byte) (int, error) {
	if r.resumed != nil {
		<-r.resumed
	}
	if r.room < 0 {
		return r.Builder.Write(data)
	}

	written, _ := r.Builder.Write(data[:r.room])
	r.room = 0
	return written, io.ErrClosedPipe
}

func write(w *Writer, lines ...string) {
	for _, line := range lines {
		_, _ = w.Write([]byte(line + "\n"))
		synctest.Wait()
	}
}

type slowReader struct{}

func (slowReader) Write(data []byte) (int, error) {
	time.Sleep(5 * time.Millisecond)
	return len(data), nil
}

func TestASlowReaderDoesNotSetThePace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(slowReader{}, 1<<20, notice)
		began := time.Now()
		write(w, strings.Fields(strings.Repeat("line ", 100))...)
		require.Equal(t, 5*time.Millisecond, time.Since(began), "only the first line waits")
		w.Flush(time.Hour)
	})
}

func TestAStalledReaderCostsTheOldestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &reader{resumed: make(chan struct{}), room: -1}
		w := New(out, 2*(2+entryOverhead), notice)
		before := Dropped()
		began := time.Now()
		write(w, "a", "b", "c", "d", "e", strings.Repeat("x", 100))
		require.Equal(t, handOverTimeout, time.Since(began), "only the first line waits")

		began = time.Now()
		w.Flush(time.Second)
		require.Equal(t, time.Second, time.Since(began))

		time.Sleep(slowPause)
		began = time.Now()
		write(w, "f")
		require.Zero(t, time.Since(began), "no line waits while earlier ones are unread")

		close(out.resumed)
		w.Flush(time.Hour)
		require.Equal(t, "a\ndropped 4\ne\nf\n", out.String())
		require.EqualValues(t, 4, Dropped()-before)
	})
}

func TestAReaderThatReturnsLearnsWhatItMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &reader{room: 2}
		w := New(out, 1000, notice)
		write(w, "first", "second")

		out.room = -1
		write(w, "third")
		require.Equal(t, "fi\ndropped 2\nthird\n", out.String())
	})
}

func TestAReaderThatKeepsUpHasALineWhenWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &reader{resumed: make(chan struct{}), room: -1}
		time.AfterFunc(time.Millisecond, func() { close(out.resumed) })

		_, err := New(out, 1000, notice).Write([]byte("last words\n"))
		require.NoError(t, err)
		require.Equal(t, "last words\n", out.String())
	})
}
