// Package secreturl keeps the secrets in URLs and connection strings out of errors and logs.
//
// A password with an unescaped delimiter ends early, and a parser takes its rest for a host, a path or an option.
// Libraries then quote that rest, for example in the error of a DNS lookup. Each input is therefore one of three kinds:
//
//   - Well formed. [Show] and [Origin] leave its secrets out.
//   - Mistyped. [Parse] and [CheckPostgres] refuse it before anything is dialled. Their errors quote nothing.
//   - Ambiguous, such as https://a:1/b@c, where "1/b" is a port and a path, or a password. It is used as written, and
//     a [Mask] removes whatever could be the password from the errors that it causes.
package secreturl

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// hidden stands for a secret, as in url.URL.Redacted.
const hidden = "xxxxx"

// Escaping says how to write special characters in a URL.
const Escaping = "percent-encode special characters in the user name and password: " +
	"@ as %40, / as %2F, ? as %3F, # as %23, % as %25, a comma as %2C and a space as %20"

// ErrMalformed is the error for a mistyped URL.
var ErrMalformed = errors.New("the URL is malformed; " + Escaping)

var schemePrefix = regexp.MustCompile(`^\s*(?i:https?|amqps?|nats|tls|wss?|socks5h?|postgres(ql)?)://`)

// Parse is url.Parse, but fails with ErrMalformed.
func Parse(text string) (*url.URL, error) {
	parsed, err := url.Parse(text)
	if err != nil {
		return nil, ErrMalformed
	}
	return parsed, nil
}

// split cuts a URL after the :// of a known scheme, and after its host and port. The text may be malformed.
func split(text string) (scheme, authority, rest string) {
	scheme = schemePrefix.FindString(text)
	authority = text[len(scheme):]
	if end := strings.IndexAny(authority, "/?#"); end >= 0 {
		authority, rest = authority[:end], authority[end:]
	}
	return scheme, authority, rest
}

// Show returns any text that is meant as a URL without its password, query and fragment. A user name without a
// password is taken for a token.
func Show(text string) string {
	scheme, authority, rest := split(text)
	if strings.Contains(rest, "@") {
		return scheme + hidden
	}

	user := ""
	if at := strings.LastIndexByte(authority, '@'); at >= 0 {
		name, password, _ := strings.Cut(authority[:at], ":")
		user, authority = hidden+"@", authority[at+1:]
		if password != "" && scheme != "" {
			user = name + ":" + user
		}
	}
	if _, err := url.Parse("//" + authority); err != nil { // the port may be a password
		return scheme + hidden
	}

	if end := strings.IndexAny(rest, "?#"); end >= 0 {
		rest = rest[:end+1] + hidden
	}
	return scheme + user + authority + rest
}

// Origin is Show without the user name and path. In the URL of another service, both may be tokens.
func Origin(text string) string {
	scheme, authority, rest := split(Show(text))
	if at := strings.LastIndexByte(authority, '@'); at >= 0 {
		authority = hidden + authority[at:]
	}
	if len(rest) > 1 {
		rest = "/" + hidden
	}
	return scheme + authority + rest
}

// Proxy is http.ProxyFromEnvironment, but refuses a proxy whose password has ended early.
func Proxy(request *http.Request) (*url.URL, error) {
	proxy, err := http.ProxyFromEnvironment(request)
	if proxy == nil {
		return nil, err
	}

	if strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return nil, fmt.Errorf("HTTP_PROXY or HTTPS_PROXY: %w", ErrMalformed)
	}
	return proxy, nil
}
