package namespace

import (
	"errors"
	"fmt"
	"hash/fnv"
	"regexp"
	"slices"
	"strings"
)

// Default is the schema of an installation that names none.
const Default = "waggle"

// MaxLength leaves room for a broker's name in the 63 bytes of an application_name.
const MaxLength = 30

// Keyword is the connection string parameter that carries the name. It has the form of a custom setting, so a driver
// that passes it on to the server can still connect.
const Keyword = "waggle.schema"

// Name is a valid schema name, which needs no quoting in SQL, a URL or a shell. The zero value is the default schema.
type Name struct{ other string }

var wellFormed = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// Parse validates a name. The empty text selects the default.
func Parse(text string) (Name, error) {
	switch {
	case text == "" || text == Default:
		return Name{}, nil
	case len(text) > MaxLength || !wellFormed.MatchString(text):
		return Name{}, fmt.Errorf("must be up to %d lowercase letters, digits and underscores, starting with a letter",
			MaxLength)
	case strings.HasPrefix(text, "pg_") || text == "information_schema":
		return Name{}, errors.New("is reserved for PostgreSQL; choose another name")
	case text == "public":
		return Name{}, errors.New("is shared with applications; choose a schema for waggle alone")
	case text == "waggle_bench":
		return Name{}, errors.New("is the scratch schema that `waggle bench` drops; choose another name")
	case slices.Contains(keywords, text):
		return Name{}, fmt.Errorf("is an SQL keyword; choose another name, such as waggle_%s", text)
	}
	return Name{other: text}, nil
}

// IsDefault reports whether n is the schema waggle.
func (n Name) IsDefault() bool { return n.other == "" }

// String returns the name of the schema.
func (n Name) String() string {
	if n.IsDefault() {
		return Default
	}
	return n.other
}

// Table returns the qualified name of one of the installation's tables.
func (n Name) Table(table string) string { return n.String() + "." + table }

// OutboxChannel returns the notification channel that wakes the relay of the built-in outbox.
func (n Name) OutboxChannel() string { return n.String() + "_outbox" }

// LockKey returns the second half of an advisory lock key. The purpose is empty for migrations.
func (n Name) LockKey(purpose string) int32 {
	hash := fnv.New32a()
	hash.Write([]byte(strings.TrimSpace(n.String() + " " + purpose)))
	return int32(hash.Sum32())
}

// Application turns an application_name such as "waggle broker-1" into "waggle/orders broker-1". Brokers of two
// installations may have the same name, and stuck sessions are found by application_name.
func (n Name) Application(name string) string {
	rest, ours := strings.CutPrefix(name, Default+" ")
	if n.IsDefault() || !ours {
		return name
	}
	return Default + "/" + n.other + " " + rest
}

// InURL adds the name to a connection string in either of libpq's forms. The default schema adds nothing.
func (n Name) InURL(url string) string {
	if n.IsDefault() {
		return url
	}
	parameter := Keyword + "=" + n.other

	scheme, rest, _ := strings.Cut(url, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		return parameter + " " + url // at the end, it would become the value of an empty last keyword
	}

	// As in libpq, a question mark in the password does not start the query.
	if end := strings.IndexAny(rest, "@/"); end >= 0 && rest[end] == '@' {
		rest = rest[end+1:]
	}
	_, query, hasQuery := strings.Cut(rest, "?")
	switch {
	case !hasQuery:
		return url + "?" + parameter
	case query == "" || strings.HasSuffix(query, "&"):
		return url + parameter
	}
	return url + "&" + parameter
}
