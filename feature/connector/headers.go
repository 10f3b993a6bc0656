package connector

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// MaxHeaderName is the length of the longest header name that a destination sends. It is the limit of RabbitMQ.
const MaxHeaderName = 255

// These names are in canonical form.
var (
	// messageHeaders describe each message, so a fixed value would mislead the receiver.
	messageHeaders = []string{"X-Message-Id", "X-Message-Key", "X-Message-Key-Base64", "X-Topic", "X-Attempt"}
	// framingHeaders belong to the HTTP client.
	framingHeaders = []string{"Content-Length", "Transfer-Encoding", "Trailer"}
	// signatureHeaders are set by signingSecret.
	signatureHeaders = []string{"Webhook-Id", "Webhook-Timestamp", "Webhook-Signature"}
)

// ContentTypeOf returns the content type with which a message is sent. A fixed header replaces the message's own.
func (d *Destination) ContentTypeOf(m Message) string {
	for name, value := range d.Headers {
		if value != "" && strings.EqualFold(name, "Content-Type") {
			return string(value)
		}
	}
	return m.MediaType()
}

// checkHeaders checks a destination's fixed headers, and removes those that must not reach its sender.
func (d *decoder) checkHeaders(path string, c *Destination) {
	path += ".headers."
	firstSpelling := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Headers)) {
		value, canonical := string(c.Headers[name]), http.CanonicalHeaderKey(name)
		unsendable := c.whyUnsendable(canonical, value)

		switch {
		case !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			d.fail(path+name, "is not a valid header")
		case value == "":
			d.warn(path+name, "is empty, and is not sent; give it a value or remove it")
		case firstSpelling[canonical] != "":
			d.warn(path+name, "is not sent, because names ignore case and %s is sent; remove one of them",
				firstSpelling[canonical])
			delete(c.Headers, name)
		case unsendable != "":
			d.warn(path+name, "is not sent, because %s", unsendable)
			delete(c.Headers, name)
		default:
			firstSpelling[canonical] = name
			d.checkReplacedHeader(path+name, c, name, value)
		}
	}
}

// whyUnsendable returns the cause and the remedy for a header that cannot be sent, or "".
func (d *Destination) whyUnsendable(canonical, value string) string {
	switch {
	case len(canonical) > MaxHeaderName:
		return fmt.Sprintf("its name has more than %d bytes; shorten it", MaxHeaderName)
	case d.Type == "http" && slices.Contains(framingHeaders, canonical):
		return "it depends on each request's body; remove it"
	case d.Type == "http" && canonical == "Host" && !isHost(value):
		return "it is not a host name with an optional port; write it like example.com:8080"
	}
	return ""
}

func isHost(text string) bool {
	ascii, err := httpguts.PunycodeHostPort(text)
	return err == nil && httpguts.ValidHostHeader(ascii)
}

// checkReplacedHeader warns about a fixed header that something else replaces when a message is sent.
func (d *decoder) checkReplacedHeader(path string, c *Destination, name, value string) {
	canonical := http.CanonicalHeaderKey(name)
	switch {
	case slices.Contains(messageHeaders, canonical) || c.Type == "nats" && name == "Nats-Msg-Id":
		d.warn(path, "is replaced by each message's own value; use another name")
	case canonical == c.authHeader() && canonical != "Host":
		d.warn(path, "is replaced by auth; remove one of them")
	case len(c.SigningSecret) > 0 && slices.Contains(signatureHeaders, canonical):
		d.warn(path, "is replaced by the signature of signingSecret; remove it")
	case strings.HasPrefix(strings.ToLower(string(c.BaseURL)), "https:") && needsHTTP1(canonical, value):
		d.warn(path, "is dropped or fails the request if the receiver offers HTTP/2; remove it")
	}
}

// needsHTTP1 reports whether HTTP/2 has no equivalent of a header. See RFC 9113, section 8.2.2.
func needsHTTP1(canonical, value string) bool {
	switch canonical {
	case "Connection":
		return !strings.EqualFold(value, "close") && !strings.EqualFold(value, "keep-alive")
	case "Te":
		return value != "trailers"
	default:
		return canonical == "Upgrade" || canonical == "Keep-Alive" || canonical == "Proxy-Connection"
	}
}

// authHeader returns the canonical name of the header that auth sets, or "".
func (d *Destination) authHeader() string {
	if d.Auth == nil {
		return ""
	}
	return http.CanonicalHeaderKey(cmp.Or(d.Auth.HeaderName, "Authorization"))
}

// checkAuthHeader warns about a header name with which the credential or the signature would be missing from requests.
func (d *decoder) checkAuthHeader(path string, c *Destination) {
	if c.Auth == nil {
		return
	}

	name := c.authHeader()
	if name == "Host" || slices.Contains(framingHeaders, name) {
		d.warn(path+".auth.headerName", "is not sent, because the HTTP client sets this header; use another name")
	}
	if len(c.SigningSecret) > 0 && slices.Contains(signatureHeaders, name) {
		d.warn(path+".auth.headerName", "replaces a part of the signature of signingSecret; use another name")
	}
	if !httpguts.ValidHeaderFieldValue(string(c.Auth.HeaderValue)) {
		d.warn(path+".auth.headerValue", "cannot be sent, so every attempt fails; remove its control characters")
	}
}

// checkRequestURL warns about the parts of an HTTP destination's URL that are not sent.
func (d *decoder) checkRequestURL(path string, c *Destination) {
	for key, text := range map[string]string{".baseUrl": string(c.BaseURL), ".path": c.Path} {
		if strings.Contains(text, "#") {
			d.warn(path+key, "the part from # on is not sent; remove it, or write # as %%23")
		}
	}

	hasAuthorization := c.authHeader() == "Authorization"
	for name, value := range c.Headers {
		hasAuthorization = hasAuthorization || value != "" && strings.EqualFold(name, "Authorization")
	}

	base, err := url.Parse(string(c.BaseURL))
	if err == nil && base.User != nil && hasAuthorization {
		d.warn(path+".baseUrl", "its user and password are not sent, because auth or headers sets Authorization; "+
			"remove one of them")
	}
}

// checkReceivedHeaders warns about header names in an HTTP source that no request can have.
func (d *decoder) checkReceivedHeaders(path string, s *Source) {
	if s.Type != "http" {
		return
	}

	names := map[string]string{".idempotencyKeyHeader": s.IdempotencyKeyHeader, ".eventTypeHeader": s.EventTypeHeader}
	for i, name := range s.StoreHeaders {
		names[fmt.Sprintf(".storeHeaders[%d]", i)] = name
	}

	filter := cmp.Or(s.Filter, &HeaderFilter{})
	for list, rules := range map[string][]HeaderRule{"require": filter.Require, "exclude": filter.Exclude} {
		for i, rule := range rules {
			names[fmt.Sprintf(".filter.%s[%d].header", list, i)] = rule.Header
		}
	}

	for key, name := range names {
		if name != "" && !httpguts.ValidHeaderFieldName(name) {
			d.fail(path+key, "matches no HTTP header; give one name, without spaces, commas or a colon")
		}
	}
}
