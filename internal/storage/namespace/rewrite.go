package namespace

import (
	"regexp"
	"strings"
)

// SQL rewrites a statement, or a message about one, from the schema waggle to n. The package comment lists the forms.
// Rewriting the result again changes nothing. The text must be waggle's own and contain no names or values of users.
func (n Name) SQL(text string) string {
	if n.IsDefault() || !strings.Contains(text, Default) {
		return text
	}

	var out strings.Builder
	for done := 0; ; {
		skipped := strings.Index(text[done:], Default)
		if skipped < 0 {
			out.WriteString(text[done:])
			return out.String()
		}

		start := done + skipped
		end := start + len(Default)
		out.WriteString(text[done:start])
		out.WriteString(n.replacement(text[:start], text[end:]))
		done = end
	}
}

// replacement returns what the word waggle becomes between two texts.
func (n Name) replacement(before, after string) string {
	quoted := strings.HasSuffix(before, "'")

	switch {
	case before != "" && continuesName(before[len(before)-1]), after != "" && isWordByte(after[0]):
		return Default
	case quoted && strings.HasPrefix(after, " '"):
		return Default + "/" + n.other
	case quoted && strings.HasPrefix(after, "'"):
		return n.other
	case endsWithAny(before, "current_setting('", "set_config('"):
		return Default
	case len(after) > 1 && after[0] == '.' && after[1] > ' ': // not the end of a sentence
		return n.other
	case endsWithAny(before, "schema ", "schema=", "schema if exists ", "schema if not exists "):
		return n.other
	}
	return Default
}

func isWordByte(b byte) bool {
	return b == '_' || b >= 0x80 || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

// continuesName reports whether a word after b is only the last part of a name or path.
func continuesName(b byte) bool { return isWordByte(b) || b == '.' || b == '/' }

// endsWithAny ignores case.
func endsWithAny(text string, suffixes ...string) bool {
	for _, suffix := range suffixes {
		if len(text) >= len(suffix) && strings.EqualFold(text[len(text)-len(suffix):], suffix) {
			return true
		}
	}
	return false
}

// databaseCommand matches a quoted command that opens the database.
var databaseCommand = regexp.MustCompile("`((?:waggle )?migrate [^`]+|waggle doctor[^`]*)`")

// Commands adds --schema to the commands that a remedy quotes. Without it, they would act on another installation.
func (n Name) Commands(text string) string {
	if n.IsDefault() {
		return text
	}

	return databaseCommand.ReplaceAllStringFunc(text, func(command string) string {
		if strings.Contains(command, "--schema") {
			return command
		}
		return strings.TrimSuffix(command, "`") + " --schema " + n.other + "`"
	})
}

// Explain applies Commands to the text of an error, which may be nil. The result wraps err.
func (n Name) Explain(err error) error {
	if err == nil || n.IsDefault() {
		return err
	}
	return &explained{err: err, name: n}
}

type explained struct {
	err  error
	name Name
}

func (e *explained) Error() string { return e.name.Commands(e.err.Error()) }

func (e *explained) Unwrap() error { return e.err }
