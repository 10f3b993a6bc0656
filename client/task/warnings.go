package task

import (
	"sync"
	"time"
)

const (
	warningInterval = time.Minute
	// maxWarnings bounds an app's warnings about fields in one interval.
	maxWarnings = 100

	unknownFieldWarning = "a job has an argument that its task does not know; ignoring it"
	omittedFieldWarning = `a field is set, but is not encoded; export it, or tag it with json:"-"`
	lossyResultWarning  = "a result is stored without the content of a field; use exported fields of plain types, " +
		`such as a string for an error, or tag the field with json:"-"`
	repairedResultWarning = "a result is stored with U+FFFD in place of invalid UTF-8; use []byte for other bytes, " +
		"or strings.ToValidUTF8"
)

// fieldWarning is about one field of a task's arguments or result.
type fieldWarning struct{ message, task, path string }

// recentWarnings lets each warning through once per interval. The zero value is ready for concurrent use.
type recentWarnings struct {
	mu     sync.Mutex // guards what follows
	since  time.Time
	logged map[fieldWarning]bool
}

// admit reports whether to log the warning.
func (r *recentWarnings) admit(warning fieldWarning, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if now.Sub(r.since) >= warningInterval {
		r.since = now
		r.logged = map[fieldWarning]bool{}
	}
	if r.logged[warning] || len(r.logged) == maxWarnings {
		return false
	}

	r.logged[warning] = true
	return true
}

func (d *definition) warn(message string) {
	if d.app.warnings.admit(fieldWarning{message: message, task: d.name}, time.Now()) {
		d.app.logger().Warn(message, "task", d.name)
	}
}

func (d *definition) warnOfFields(message string, paths []string) {
	for _, path := range paths {
		if d.app.warnings.admit(fieldWarning{message: message, task: d.name, path: path}, time.Now()) {
			d.app.logger().Warn(message, "task", d.name, "field", path)
		}
	}
}
