package inbound

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/url"
	"strings"
	"unicode/utf8"

	"waggle/internal/lib/jsonscan"
)

const (
	// maxFormFields bounds the fields of a form. A repeated name counts each time.
	maxFormFields = 10_000
	// maxFormControls bounds a form's control characters other than white space. Each takes six bytes in JSON.
	maxFormControls = 1_000_000
)

// IsForm reports whether a body is a form. curl and others give that content type to JSON too, so a body that begins
// like JSON is no form, even if it is malformed.
func IsForm(contentType string, body []byte) bool {
	name, _, _ := mime.ParseMediaType(contentType)
	if name != "application/x-www-form-urlencoded" {
		return false
	}

	body = bytes.TrimSpace(body)
	return bytes.ContainsRune(body, '=') && !bytes.ContainsAny(body[:1], `{["`)
}

// FormToJSON returns a form as a JSON object of strings, in which a repeated name has an array. If the only field is
// payload and holds a JSON object or array, which is what GitHub and Slack send, it returns that JSON.
func FormToJSON(body []byte) ([]byte, error) {
	fields, err := parseForm(string(body))
	if err != nil {
		return nil, err
	}

	if values := fields["payload"]; len(fields) == 1 && len(values) == 1 {
		payload := bytes.TrimSpace([]byte(values[0]))
		if jsonscan.Check(payload) == nil && bytes.ContainsAny(payload[:1], "{[") {
			return payload, nil
		}
	}

	object := map[string]any{}
	for name, values := range fields {
		object[name] = values
		if len(values) == 1 {
			object[name] = values[0]
		}
	}

	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(object)
	return bytes.TrimSpace(text.Bytes()), err
}

// parseForm differs from url.ParseQuery in that a semicolon is text, and in that its errors quote nothing.
func parseForm(form string) (url.Values, error) {
	fields := url.Values{}
	count, controls := 0, 0
	for field := range strings.SplitSeq(strings.TrimRight(form, "\r\n"), "&") {
		if field == "" {
			continue
		}
		count++
		if count > maxFormFields {
			return nil, fmt.Errorf("it has more than %d fields", maxFormFields)
		}

		escapedName, escapedValue, _ := strings.Cut(field, "=")
		name, nameErr := url.QueryUnescape(escapedName)
		value, valueErr := url.QueryUnescape(escapedValue)
		if errors.Join(nameErr, valueErr) != nil {
			return nil, fmt.Errorf("field %d has a %% without two hexadecimal digits; send %%25", count)
		}
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return nil, fmt.Errorf("field %d is not UTF-8", count)
		}

		controls += countControls(name) + countControls(value)
		if controls > maxFormControls {
			return nil, fmt.Errorf("it has more than %d control characters", maxFormControls)
		}
		fields.Add(name, value)
	}
	return fields, nil
}

func countControls(text string) (count int) {
	for _, c := range []byte(text) {
		if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
			count++
		}
	}
	return count
}
