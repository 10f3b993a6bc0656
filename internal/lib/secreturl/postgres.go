package secreturl

import (
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// ErrMalformedKeywords is the error for a mistyped connection string that does not begin like a URL.
var ErrMalformedKeywords = errors.New("the connection string is malformed; begin a URL with postgres://, or write " +
	`keyword=value pairs with a password in single quotes, and \' for a quote and \\ for a backslash in it`)

var (
	// keywordPair is libpq's syntax. An unquoted value may hold quotes, but not begin with one.
	keywordPair = regexp.MustCompile(`(?s)^([^=\s]*)\s*=\s*(?:'((?:\\.|[^'\\])*)'|((?:\\.?|[^\s\\])*))\s*`)
	validKey    = regexp.MustCompile(`^[\pL_][\pL\pN_.$-]*$`)
	validPorts  = regexp.MustCompile(`^[\d,+ ]*$`)
	// passwordKey finds a password that a missing value or a wrong separator has moved into another option.
	passwordKey = regexp.MustCompile(`(?i)(^|[^\w.])(sslpassword|password|pwd)\s*=`)
	// onlyPassword is a value that is nothing but the next option.
	onlyPassword = regexp.MustCompile(`^(ssl)?password\s*=`)
	postgresURL  = regexp.MustCompile(`postgres(ql)?://`)
	bracketed    = regexp.MustCompile(`^\[[^\]]*\]`)
)

// knownKeys are the options that nobody has in a password by chance. Other keys are settings of the server.
var knownKeys = regexp.MustCompile(`^(host|hostaddr|port|dbname|database|user|password|passfile|options|service|` +
	`servicefile|timezone|search_path|client_encoding|channel_binding|target_session_attrs|load_balance_hosts|` +
	`require_auth|waggle\.schema|\w*application_name|\w+_timeout|\w+_protocol_version|` +
	`ssl(mode|cert|certmode|key|rootcert|password|sni|negotiation)?|gssencmode|keepalives\w*|pool_\w+)$`)

// option is one setting of a connection string.
type option struct{ key, value string }

func (o option) isSecret() bool { return o.key == "password" || o.key == "sslpassword" }

// CheckPostgres refuses a mistyped URL or keyword/value string, and returns the mask for any other. It divides the text
// as libpq does, which ends a password at the first @ and not at the last.
func CheckPostgres(text string) (Mask, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if scheme == "postgres" || scheme == "postgresql" {
		return checkPostgresURL(rest)
	}

	options, ok := splitKeywords(text)
	if !ok || slices.ContainsFunc(options, isMisplaced) {
		return Mask{}, ErrMalformedKeywords
	}
	return maskOf(suspectOptions(options)), nil
}

// IsMisplaced reports whether the value of a libpq option holds another part of a connection string.
func IsMisplaced(key, value string) bool { return isMisplaced(option{key, value}) }

func isMisplaced(o option) bool {
	switch {
	case o.isSecret():
		return false
	case !validKey.MatchString(o.key), onlyPassword.MatchString(o.value):
		return true
	}

	switch o.key {
	case "host":
		return slices.ContainsFunc(strings.Split(o.value, ","), isMisplacedHost)
	case "port":
		return !validPorts.MatchString(o.value)
	case "user", "dbname", "database":
		return postgresURL.MatchString(o.value) || passwordKey.MatchString(o.value)
	}
	return false
}

// isMisplacedHost accepts an @ in the name of a socket.
func isMisplacedHost(host string) bool {
	return passwordKey.MatchString(host) || !strings.HasPrefix(host, "/") && strings.Contains(host, "@")
}

func splitKeywords(text string) (options []option, ok bool) {
	for rest := strings.TrimSpace(text); rest != ""; {
		pair := keywordPair.FindStringSubmatch(rest)
		if pair == nil || strings.HasPrefix(pair[3], "'") {
			return nil, false
		}

		options = append(options, option{pair[1], pair[2] + pair[3]})
		rest = rest[len(pair[0]):]
	}
	return options, true
}

// suspectOptions returns the options that may hold a password, and the unknown ones that directly follow one, because
// they may be its rest.
func suspectOptions(options []option) (suspects []string) {
	follows := false
	for _, o := range options {
		follows = o.isSecret() || passwordKey.MatchString(o.value) || follows && !knownKeys.MatchString(o.key)
		if follows && !o.isSecret() {
			suspects = append(suspects, o.key, o.value, strings.ReplaceAll(o.value, `\`, ""))
		}
	}
	return suspects
}

// checkPostgresURL takes the text after the scheme.
func checkPostgresURL(text string) (Mask, error) {
	credentials, rest := "", text
	if end := strings.IndexAny(text, "@/"); end >= 0 && text[end] == '@' {
		credentials, rest = text[:end], text[end+1:]
	}
	address, query, _ := strings.Cut(rest, "?")
	hosts, database, _ := strings.Cut(address, "/")

	parameters, ok := splitQuery(query)
	user, password, _ := strings.Cut(credentials, ":")
	options := append(splitHosts(hosts), option{"user", user}, option{"password", password}, option{"dbname", database})
	options = append(options, parameters...)

	if !ok || slices.ContainsFunc(options, isBadInURL) {
		return Mask{}, ErrMalformed
	}

	// Without a path, an @ in the query ends the credentials.
	_, earlyQuery, _ := strings.Cut(credentials, "?")
	if passwordKey.MatchString(earlyQuery) {
		return maskOf([]string{text}), nil
	}

	suspects := suspectOptions(parameters)
	hasStrayAt := func(o option) bool { return !knownKeys.MatchString(o.key) && strings.Contains(o.value, "@") }
	if strings.Contains(address, "@") || slices.ContainsFunc(parameters, hasStrayAt) {
		suspects = append(suspects, text[:strings.LastIndexByte(text, '@')])
	}
	return maskOf(suspects), nil
}

func splitHosts(hosts string) (options []option) {
	for entry := range strings.SplitSeq(hosts, ",") {
		literal := bracketed.FindString(entry)
		host, port, _ := strings.Cut(entry[len(literal):], ":")
		options = append(options, option{"host", literal + host}, option{"port", port})
	}
	return options
}

func splitQuery(query string) (options []option, ok bool) {
	if query == "" {
		return nil, true
	}

	for pair := range strings.SplitSeq(strings.TrimSuffix(query, "&"), "&") {
		key, value, found := strings.Cut(pair, "=")
		if !found || strings.Contains(value, "=") {
			return nil, false
		}
		options = append(options, option{unescape(strings.Trim(key, " ")), value})
	}
	return options, true
}

func isBadInURL(o option) bool {
	escaped := strings.Trim(o.value, " ")
	value, err := url.PathUnescape(escaped)
	return err != nil || strings.Contains(escaped, " ") || isMisplaced(option{o.key, value})
}
