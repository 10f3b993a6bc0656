package sqlfs

import "strings"

// WithPart returns a statement in which, if enabled, the comments of the form /*part ... part*/ have become SQL. Such
// parts name tables that an older schema lacks.
func WithPart(text, part string, enabled bool) string {
	if !enabled {
		return text
	}
	return strings.NewReplacer("/*"+part, "", part+"*/", "").Replace(text)
}
