package secreturl

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// maxWholeWord is the length up to which a piece is masked only where it is a word of its own.
const maxWholeWord = 3

var (
	// piece matches what no parser divides further.
	piece      = regexp.MustCompile(`[\pL\pN]([\pL\pN._-]*[\pL\pN])?`)
	escape     = regexp.MustCompile(`%[0-9A-Fa-f]{2}`)
	quotedURL  = regexp.MustCompile(`(?i)https?://(\\"|[^\s"])*(\\"|[^\s":])|"(?i:https?)://(\\.|[^"\\])*"`)
	nextInList = regexp.MustCompile(`,\s*(?i:https?|nats|tls|wss?)://`)
)

// Mask removes from messages what could be a part of a password in an ambiguous URL. The zero value removes nothing.
type Mask struct {
	pattern *regexp.Regexp
}

// NewMask returns the mask for URLs. Each text may be a comma-separated list.
func NewMask(texts ...string) Mask {
	var suspects []string
	for _, text := range texts {
		for _, entry := range nextInList.Split(text, -1) {
			suspects = append(suspects, suspectPart(entry))
		}
	}
	return maskOf(suspects)
}

// suspectPart returns the text before the last @, if a parser finds a host before that.
func suspectPart(text string) string {
	scheme, _, _ := split(text)
	credentials := text[len(scheme):max(strings.LastIndexByte(text, '@'), len(scheme))]
	if !strings.ContainsAny(credentials, "/?#,") {
		return ""
	}
	return credentials
}

func maskOf(suspects []string) Mask {
	text := strings.ToValidUTF8(strings.Join(suspects, " "), " ")
	pieces := piece.FindAllString(text+" "+unescape(text), -1)
	if len(pieces) == 0 {
		return Mask{}
	}

	slices.SortFunc(pieces, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	alternatives := []string{`xn--[\w.-]+`} // the DNS form of a name that is not ASCII
	for _, found := range slices.Compact(pieces) {
		quoted := regexp.QuoteMeta(cmp.Or(strings.TrimLeft(found, "0"), "0")) // a port loses its leading zeros
		if len(found) <= maxWholeWord && len(found) == len([]rune(found)) {
			alternatives = append(alternatives, `\b0*`+quoted+`\b`)
		} else {
			alternatives = append(alternatives, `0*`+quoted)
		}
	}
	return Mask{regexp.MustCompile(`(?i)` + strings.Join(alternatives, "|"))}
}

// unescape decodes the valid percent escapes, and keeps the others.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(escaped string) string {
		decoded, _ := url.PathUnescape(escaped) // the pattern matches only valid ones
		return decoded
	})
}

// IsZero reports whether no URL was ambiguous.
func (m Mask) IsZero() bool { return m.pattern == nil }

// Text masks a message.
func (m Mask) Text(message string) string {
	if m.IsZero() {
		return message
	}
	return m.pattern.ReplaceAllLiteralString(message, hidden)
}

// Explain masks a message, and adds the reason and the remedy if that has changed it.
func (m Mask) Explain(message string) string {
	masked := m.Text(message)
	if masked == message {
		return message
	}
	return masked + " (" + hidden + " may be part of a password: quote it or " + Escaping + ")"
}

// Error masks the error of a library, and reduces the HTTP URLs in it to their Origin. It returns err itself, or nil,
// if that changes nothing.
func (m Mask) Error(err error) error {
	if err == nil {
		return nil
	}

	text := m.Explain(quotedURL.ReplaceAllStringFunc(err.Error(), shortenURL))
	if text == err.Error() {
		return err
	}
	return &MaskedError{text: text, cause: err}
}

func shortenURL(match string) string {
	if strings.HasPrefix(match, `"`) {
		return `"` + Origin(match[1:len(match)-1]) + `"`
	}
	return Origin(match)
}

// MaskedError is an error whose cause may be inspected, but not printed.
type MaskedError struct {
	text  string
	cause error
}

func (e *MaskedError) Error() string { return e.text }

// Unwrap returns the original error.
func (e *MaskedError) Unwrap() error { return e.cause }
