package alert

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/broker"
)

const (
	// maxSubjectBytes leaves room for the alert's kind within the size limit of a message key.
	maxSubjectBytes = 1000
	maxSummaryBytes = 2500
	// overflowSubject stands for the problems of one kind that exceed maxAlerts.
	overflowSubject = "*"
)

// subjectOf joins names with slashes. Different lists give different subjects, and none gives overflowSubject.
func subjectOf(names ...string) string {
	escaped := make([]string, len(names))
	for i, name := range names {
		escaped[i] = escape(name)
	}

	subject := strings.Join(escaped, "/")
	if len(subject) <= maxSubjectBytes {
		return subject
	}
	digest := sha256.Sum256([]byte(subject))
	suffix := fmt.Sprintf("*%x", digest[:16])
	return cut(subject, maxSubjectBytes-len(suffix)) + suffix
}

// tenantSubject is subjectOf with the tenant's ID in front, except for the default tenant. All subjects of one kind
// have the same number of names, so the additional one is unambiguous.
func tenantSubject(tenant uuid.UUID, names ...string) string {
	if tenant == broker.DefaultTenant {
		return subjectOf(names...)
	}
	return subjectOf(append([]string{tenant.String()}, names...)...)
}

// escape percent-encodes what has a meaning in a subject, control characters and invalid UTF-8.
func escape(name string) string {
	var out []byte
	for name != "" {
		r, size := utf8.DecodeRuneInString(name)
		if strings.ContainsRune("%/*", r) || unicode.IsControl(r) || r == utf8.RuneError {
			for i := range size {
				out = fmt.Appendf(out, "%%%02X", name[i])
			}
		} else {
			out = append(out, name[:size]...)
		}
		name = name[size:]
	}
	return string(out)
}

// plainText returns one line of valid UTF-8 within the limit. A jsonb value cannot hold the NUL of a receiver's error.
func plainText(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	return cut(text, limit)
}

// cut shortens valid UTF-8 at a character boundary.
func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "")
}
