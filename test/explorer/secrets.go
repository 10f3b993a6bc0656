package explorer

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/local"
)

// checkSecrets searches a dump, the store and the logs for the markers of jobs that were sent to encrypted queues.
func (r *round) checkSecrets() {
	programs, _, err := local.FindPrograms(r.t.Context())
	require.NoError(r.t, err)
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.Timeout)
	defer cancel()
	r.dump, err = exec.CommandContext(ctx, filepath.Join(programs, "pg_dump"), r.database.URL).Output()
	require.NoError(r.t, err)

	r.search("the database", r.dump)
	for _, value := range byteaValues(r.dump) {
		r.search("the database", value)
	}
	for name, object := range r.store.Objects() {
		r.search("the object "+name, object)
	}
	for name, logs := range r.logs {
		for _, log := range logs {
			r.search("the log of "+name, []byte(log.String()))
		}
	}

	for _, q := range r.sequences {
		for _, marker := range q.secrets() {
			if place := r.inClear[marker]; place != "" {
				q.report(revealed, "%s is in %s", marker, place)
			}
		}
	}
}

// searchSpools must run during the round, because a replay deletes the files.
func (r *round) searchSpools() {
	_ = filepath.WalkDir(r.spoolDir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // it may be a folder, or gone
		r.search("a spool", content)
		return nil
	})
}

func (r *round) search(place string, data []byte) {
	for _, marker := range markersIn(data) {
		r.inClear[marker] = place
	}
}

var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// markersIn returns the markers of all kinds, also those within compressed frames.
func markersIn(data []byte) []string {
	var markers []string
	collect := func(text []byte) {
		for _, marker := range markerPattern.FindAll(text, -1) {
			markers = append(markers, string(marker))
		}
	}
	collect(data)

	// Cutting a frame at the next one keeps the work linear.
	for _, frame := range bytes.Split(data, zstdMagic)[min(1, len(data)):] {
		decoder, err := zstd.NewReader(bytes.NewReader(slices.Concat(zstdMagic, frame)), zstd.WithDecoderConcurrency(1))
		if err != nil {
			continue
		}
		content, _ := io.ReadAll(decoder) // what follows the frame is an error
		decoder.Close()
		collect(content)
	}
	return markers
}

// byteaValues decodes the binary values of a dump.
func byteaValues(dump []byte) [][]byte {
	var values [][]byte
	for _, rest := range bytes.Split(dump, []byte(`\\x`))[1:] {
		value, _ := hex.AppendDecode(nil, rest) // it stops at the end of the value
		values = append(values, value)
	}
	return values
}

// secrets returns the markers that must not be stored in clear.
func (h *history) secrets() []string {
	var markers []string
	for _, j := range filter(h.jobs, func(j *job) bool { return !j.elsewhere }) {
		stored := j.sent.end
		if j.late {
			stored = never
		}
		if h.isEncrypted(span{j.sent.begin, stored}) {
			markers = append(markers, j.payloadMarker())
		}
		if h.isEncrypted(span{j.sent.begin, never}) {
			markers = append(markers, j.result())
		}
		if j.course != nil {
			markers = append(markers, h.secretsOfCourse(j)...)
		}
	}
	return markers
}

// secretsOfCourse uses the times at which values can have been stored, so a later change of the option excuses none.
func (h *history) secretsOfCourse(j *job) (markers []string) {
	steps := filter(j.course.calls, func(c *call) bool { return c.computed != "" })
	if len(steps) > 0 && !slices.ContainsFunc(steps, func(c *call) bool { return !h.isEncrypted(c.span) }) {
		markers = append(markers, j.stepMarker())
	}

	sends := slices.Concat(j.course.sends, j.course.mail)
	if len(sends) > 0 && !slices.ContainsFunc(sends, func(s *send) bool { return !h.isEncrypted(s.span) }) {
		markers = append(markers, j.signalMarker())
	}
	return markers
}

// isEncrypted reports whether the queue had encryption on, for certain, throughout a time.
func (h *history) isEncrypted(during span) bool {
	return slices.ContainsFunc(h.permits, func(on *permit) bool {
		endsIt := func(off *permit) bool {
			return off.effects&reveals != 0 && off.end > on.begin && off.begin < during.end
		}
		return on.effects&encrypts != 0 && on.end < during.begin && !slices.ContainsFunc(h.permits, endsIt)
	})
}
